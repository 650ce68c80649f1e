/**
 * A rollout that cannot begin ends without having changed anything, so that it stalls neither its
 * fleet nor the next run of a schedule (ROLL-7). Pure.
 */
import { waitRuleOf } from '../../core/view/waits.ts';
import { waitFor } from '../shared/actions.ts';
import type { ClusterAction } from './action.ts';
import { rules } from './rules.ts';
import type { Reason } from './stages.ts';
import { deadlineMsOf, type ClusterState } from './state.ts';

/** As far as this chain of runs knows. The action asks the store and the machines too. */
export function isUntouched({ isTouched, members, transfer }: ClusterState): boolean {
  const hasMigrations = members.some(
    ({ migrationId, attempt }) => migrationId !== null || attempt > 1,
  );
  return isTouched !== true && !hasMigrations && transfer.atMs === 0;
}

export function isBlocked(state: ClusterState): boolean {
  return state.blocked !== undefined && isUntouched(state);
}

/** The time counts on when one obstacle follows another. */
export function noteWait(state: ClusterState, { kind, reason }: Reason, nowMs: number): void {
  if (waitRuleOf(kind).deadline === 'skips-untouched')
    state.blocked = { sinceMs: nowMs, ...state.blocked, reason };
  else delete state.blocked;
}

/** When the rollout gives up; Infinity if it does not. */
export function giveUpMs(state: ClusterState): number {
  const { blocked, paused, rollout, isSkipped, giveUpAfterMs = 0 } = state;
  if (!isUntouched(state) || !rules.endsIfBlocked(state)) return Infinity;
  if (isSkipped === true) return giveUpAfterMs;
  if (blocked === undefined || paused) return Infinity;
  const patienceMs = (rollout?.policy.skipBlockedAfterSeconds ?? Infinity) * 1000;
  return Math.max(giveUpAfterMs, Math.min(blocked.sinceMs + patienceMs, deadlineMsOf(state)));
}

export function toGiveUp(state: ClusterState, nowMs: number): ClusterAction | null {
  if (state.gaveUp !== undefined) return { do: 'end', outcome: 'partly' };
  if (nowMs < giveUpMs(state)) {
    if (state.isSkipped !== true || !isUntouched(state)) return null;
    const reason = 'it was skipped, but another migration of a member is open';
    return waitFor({
      kind: 'member',
      reason,
      remedy: 'end that migration, or abandon this rollout',
    });
  }
  const obstacle = state.isSkipped === true ? undefined : state.blocked?.reason;
  return { do: 'give-up', reason: obstacle ?? 'an operator skipped it' };
}
