/**
 * A replica that is at its target before its migration begins: the inventory is older than an
 * earlier rollout, as with each run of a schedule but the first. A rollout passes over it.
 */
import type { ErrorCode } from '../errors.ts';

const code: ErrorCode = 'replica.moved-already';

/** @param findings of its preflight */
export function isMovedAlready(findings: readonly { readonly code?: string }[]): boolean {
  return findings.some((finding) => finding.code === code);
}
