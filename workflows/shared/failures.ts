/** Interprets the failures of activities for a workflow. Agents send errors as registry codes. */
import {
  ActivityFailure,
  ApplicationFailure,
  isCancellation,
  TimeoutFailure,
} from '@temporalio/workflow';

import type { Finding } from '../../activities/contract.ts';
import { errorRegistry } from '../../core/error-registry.ts';
import { isErrorCode, messageOf, type ErrorCode } from '../../core/errors.ts';
import { consequencesOf } from '../../core/migration/failure-consequences.ts';
import type { Loss } from '../../core/migration/losses.ts';

export interface Failure {
  readonly kind:
    | 'cancelled'
    /** No agent took the call, or the agent that took it is gone. */
    | 'agent-away'
    /** The agent answers, but the storage host on its machine does not. */
    | 'host-away'
    /** The agent that took the call is a clone, or has rebooted; nothing has changed. */
    | 'other-computer'
    /** A newer attempt, or another owner, has changed the replica. */
    | 'superseded'
    /** The window that the cutover was approved for has ended; nothing has changed. */
    | 'too-late'
    /**
     * The node was only to be stopped if it does not vote, but it serves again; nothing has
     * changed.
     */
    | 'serves-again'
    | 'other';
  readonly reason: string;
  readonly remedy: string;
  /** Absent if the error is not in the registry. */
  readonly code?: ErrorCode;
  /** The losses that the machine offers an operator to accept; absent if none. */
  readonly choices?: readonly Loss[];
  /**
   * The request that avoids those losses, if a repair followed by a resume would not avoid them.
   */
  readonly instead?: 'rollback';
  /** No node may be started before an operator has acted, in either direction (AVAIL-3). */
  readonly forbidsStart?: true;
}

const kinds: Partial<Record<ErrorCode, Failure['kind']>> = {
  'agent.other-computer': 'other-computer',
  'host.unreachable': 'host-away',
  'record.superseded': 'superseded',
  'cutover.too-late': 'too-late',
  'member.serves-again': 'serves-again',
};

export function failureOf(error: unknown): Failure {
  const cause = error instanceof ActivityFailure ? error.cause : error;
  const type = cause instanceof ApplicationFailure ? cause.type : null;
  const code = isErrorCode(type) ? type : null;
  const remedy = code === null ? 'see the agent’s log' : errorRegistry[code].remedy;
  const details: unknown = cause instanceof ApplicationFailure ? cause.details?.[0] : null;
  const reason = messageOf(cause);
  return {
    kind: kindOf(error, cause, code),
    reason,
    remedy,
    ...(code && { code }),
    ...consequencesOf(code, details),
  };
}

/** As {@link failureOf}, but names the machine in the reason if its agent does not answer. */
export function failureOn(host: string, error: unknown): Failure {
  const failure = failureOf(error);
  if (failure.kind !== 'agent-away') return failure;
  return { ...failure, reason: `the agent of machine ${host} does not answer` };
}

/** Whether an activity has failed with one of these errors. */
export function hasFailedWith(error: unknown, codes: readonly ErrorCode[]): boolean {
  const cause = error instanceof ActivityFailure ? error.cause : error;
  return cause instanceof ApplicationFailure && codes.some((code) => code === cause.type);
}

/** The fingerprint of the node's files after a rollback's failed start; null for other errors. */
export function filesAfterStart(error: unknown): string | null {
  const cause = error instanceof ActivityFailure ? error.cause : error;
  const details: unknown = cause instanceof ApplicationFailure ? cause.details?.[0] : null;
  const files =
    typeof details === 'object' && details !== null && 'files' in details && details.files;
  return typeof files === 'string' && hasFailedWith(error, ['hook.failed']) ? files : null;
}

/** Whether an activity has failed for lack of blocks, inodes or quota. */
export function hasRunOutOfSpace(error: unknown): boolean {
  const cause = error instanceof ActivityFailure ? error.cause : error;
  const facts: unknown = cause instanceof ApplicationFailure ? cause.details?.[1] : null;
  return (facts as { isOutOfSpace?: unknown } | null | undefined)?.isOutOfSpace === true;
}

function kindOf(error: unknown, cause: unknown, code: ErrorCode | null): Failure['kind'] {
  if (isCancellation(error)) return 'cancelled';
  if (cause instanceof TimeoutFailure) return 'agent-away';
  return (code && kinds[code]) ?? 'other';
}

/**
 * Whether the only failed checks are those of an unreachable storage host, which may be back soon.
 */
export function areOfHostAway(failed: readonly Finding[]): boolean {
  return failed.length > 0 && failed.every(({ code }) => code === 'host.unreachable');
}

/**
 * Throws if a preflight check has failed: `host.unreachable` if only the storage host is down, and
 * otherwise `preflight.failed`, which ends the run.
 */
export function requirePassed(replica: string, findings: readonly Finding[]): void {
  const failed = findings.filter(({ ok }) => !ok);
  if (failed.length === 0) return;
  const summary = failed
    .map(
      ({ check, measured, remedy, override }) =>
        `${check}: ${measured}${override ? ` (${remedy})` : ''}`,
    )
    .join('; ');
  const code = 'host.unreachable' satisfies ErrorCode;
  if (areOfHostAway(failed)) throw ApplicationFailure.nonRetryable(summary, code);
  throw ApplicationFailure.nonRetryable(
    `Cannot start the migration of ${replica}, because preflight checks failed: ${summary}`,
    'preflight.failed',
    failed,
  );
}
