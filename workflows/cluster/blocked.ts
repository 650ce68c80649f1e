/**
 * A rollout that is blocked before it begins ends without changing anything, so that it stalls
 * neither its fleet nor the next run of a schedule (ROLL-7). Pure.
 */
import { waitFor } from '../shared/actions.ts';
import { isHeld } from '../shared/decisions.ts';
import type { ClusterAction } from './action.ts';
import { deadlineMsOf, type ClusterState } from './state.ts';
import { namelessSkipText } from '../../core/decisions/decision.ts';

/**
 * Whether the rollout has changed nothing, as far as this workflow knows. The `give-up` action also
 * asks the store and the machines.
 */
export function isUntouched({ earlyEnd, members, transfer }: ClusterState): boolean {
  const hasMigrations = members.some(
    ({ migrationId, attempt }) => migrationId !== null || attempt > 1,
  );
  return !earlyEnd.isTouched && !hasMigrations && transfer.atMs === 0;
}

export function isBlocked(state: ClusterState): boolean {
  return state.earlyEnd.obstacle !== undefined && isUntouched(state);
}

/** The time at which the blocked rollout gives up; Infinity if it never does. */
export function giveUpMs(state: ClusterState): number {
  const { obstacle, isSkippedInFleet, notBeforeMs = 0 } = state.earlyEnd;
  if (!isUntouched(state)) return Infinity;
  if (isSkippedInFleet) return notBeforeMs;
  if (obstacle === undefined || isHeld(state)) return Infinity;
  const patienceMs = (state.rollout?.policy.skipBlockedAfterSeconds ?? Infinity) * 1000;
  return Math.max(notBeforeMs, Math.min(obstacle.sinceMs + patienceMs, deadlineMsOf(state)));
}

export function toGiveUp(state: ClusterState, nowMs: number): ClusterAction | null {
  if (state.earlyEnd.reason !== undefined) return { do: 'end', outcome: 'partly' };
  if (nowMs < giveUpMs(state)) {
    if (!state.earlyEnd.isSkippedInFleet || !isUntouched(state)) return null;
    const reason = 'it was skipped, but another migration of a member is open';
    return waitFor({
      kind: 'member',
      reason,
      remedy: 'end that migration, or abandon this rollout',
    });
  }
  const obstacle = state.earlyEnd.isSkippedInFleet ? undefined : state.earlyEnd.obstacle?.reason;
  return { do: 'give-up', reason: obstacle ?? namelessSkipText };
}
