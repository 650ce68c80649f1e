/** The text whose digest identifies a migration's input. Pure. */
import { canonicalJson } from '../text/canonical-json.ts';

const notMeant = ['requestedBy', 'standalone', 'contractVersion'];

/**
 * Canonical JSON, without the requester, the person responsible, and the release. `policy.compact`
 * follows from the source and the target, and the record does not keep it.
 */
export function migrationInputText(input: Readonly<Record<string, unknown>>): string {
  const meant = Object.entries(input).filter(([key]) => !notMeant.includes(key));
  const policy = Object.entries(input['policy'] ?? {}).filter(([key]) => key !== 'compact');
  return canonicalJson({ ...Object.fromEntries(meant), policy: Object.fromEntries(policy) });
}
