/**
 * Detects a replica that is already on its target, which a rollout skips. This happens when the
 * inventory predates an earlier rollout, as in every run of a schedule but the first.
 */
import type { ErrorCode } from '../errors.ts';

const code: ErrorCode = 'replica.moved-already';

/** @param findings the findings of the replica's preflight */
export function isMovedAlready(findings: readonly { readonly code?: string }[]): boolean {
  return findings.some((finding) => finding.code === code);
}
