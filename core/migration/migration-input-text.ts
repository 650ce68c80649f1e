/** The text whose digest identifies a migration's input. Pure. */
import { canonicalJson } from '../text/canonical-json.ts';

const notMeant = ['requestedBy', 'standalone', 'contractVersion'];

/** Canonical JSON, without the requester, the person responsible, and the release. */
export function migrationInputText(input: Readonly<Record<string, unknown>>): string {
  const meant = Object.entries(input).filter(([key]) => !notMeant.includes(key));
  return canonicalJson(Object.fromEntries(meant));
}
