/**
 * Decides whether the group can lose a member now (ROLL-3, I14). This runs right before each step
 * that puts a member at risk, with a check of the group that is seconds old. Pure.
 */
import { notDeclared, successorOf, type Refusal } from '../../core/raft/quorum.ts';
import { isSmall, refusalsText, stopVerdict } from '../../core/raft/stop-verdict.ts';
import { waitFor, waitingSince } from '../shared/actions.ts';
import type { ClusterAction } from './action.ts';
import { candidateOf, isMoved, type Member } from './members.ts';
import type { LastCheck } from './parts/checks.ts';
import type { Reason } from './parts/stages.ts';
import { progressOf, rolloutOf, type ClusterState } from './state.ts';
import {
  mayStopLeader,
  mostStepDowns,
  repeatAfterMs,
  stepDownsOf,
  whileHeld,
} from './step-downs.ts';

/** A check of the group expires after this time. */
export const freshMs = 2_000;

/**
 * The delay before an awaited condition is checked again. It doubles each time nothing has changed.
 */
const firstCheckMs = 2_000;
const longestCheckMs = 60_000;

const transferCheckMs = 500;

/**
 * Decides what must happen before a member is put at risk. Null when the group can lose the member
 * now, and another member is the leader. The policy may allow a leader that cannot transfer its
 * leadership.
 */
export function atRisk(
  state: ClusterState,
  member: Member,
  { nowMs, isRollback = false }: { readonly nowMs: number; readonly isRollback?: boolean },
): ClusterAction | null {
  const group = freshCheck(state, nowMs);
  const { member: name } = member.spec;
  const leader = { from: name, isRollback };
  const held = whileHeld(state, leader);
  if (held !== null) return held;
  const { atMs, problem, from, isImpossible = false } = state.transfer;
  const isAsked = from === name;
  // If another member has transferred the leadership since the check, this one may lead by now.
  if (group === null || (!isAsked && group.atMs <= atMs)) return { do: 'check-group' };
  const { refusals } = stopVerdict(group, { ...candidateOf(member), isRollback });
  if (refusals.length > 0) return untilHealthy(state, refusals, nowMs);
  // A transfer would not keep two voters writing, and other members have no agents.
  if (isSmall(group)) return null;
  const moved = state.members.filter(isMoved).map(({ spec }) => spec.member);
  const successor = successorOf(group, { member: name, moved });
  if (successor === null) return null;
  const mayStop = rolloutOf(state).policy.stopLeader === true || mayStopLeader(state);
  if (isAsked && isImpossible && mayStop) return null;
  if (!isAsked || nowMs >= atMs + repeatAfterMs(state, leader)) {
    if (stepDownsOf(state, leader) < mostStepDowns)
      return { do: 'transfer', ...leader, to: successor.member };
    return mayStopLeader(state) ? null : { do: 'hold-leader' };
  }
  const why = problem === null ? '' : `: ${problem}`;
  const reason = `${name} is the leader, and must transfer its leadership to ${successor.member}${why}`;
  const remedy = isImpossible
    ? 'restart it yourself, so that another member is elected; "stopLeader: true" in the policy lets a rollout stop it'
    : 'wait; the transfer is retried';
  const waiting = { kind: 'health', reason, remedy } as const;
  // Most transfers take under a second. A leader that cannot transfer is not asked constantly.
  const waitedMs = nowMs - waitingSince(state.waiting, waiting, nowMs);
  const afterMs = Math.max(transferCheckMs, waitedMs / 10);
  const untilMs = group.atMs + Math.min(longestCheckMs, afterMs);
  return nowMs >= untilMs ? { do: 'check-group' } : waitFor(waiting, untilMs);
}

/**
 * Rewords the refusal for an undeclared server. The rollout's inventory is pinned, so enrolling
 * that server would not end the wait.
 */
function rewordUndeclared(state: ClusterState, refusal: Refusal): Refusal {
  const name = state.checks.group?.undeclared?.find(
    (one) => notDeclared(one).reason === refusal.reason,
  );
  if (name === undefined) return refusal;
  const reason = `the group has a member ${name} that is not in the inventory with which this rollout began`;
  return { ...refusal, reason };
}

export function untilHealthy(
  state: ClusterState,
  refusals: readonly Refusal[],
  nowMs: number,
): ClusterAction {
  const reason = refusalsText(refusals.map((one) => rewordUndeclared(state, one)));
  const hasChanged = refusals.some(({ kind, member }) => kind === 'not-as-declared' && !member);
  const { cluster, rolloutId } = rolloutOf(state);
  const remedy = hasChanged
    ? `if the group's members have changed, correct the inventory and run "quorumshift cluster start ${cluster} --id ${rolloutId} --policy <file>" with it and the same policy`
    : 'wait for the next check; if this persists, repair the group';
  const waiting = { kind: 'health', reason, remedy } as const;
  return waitFor(waiting, checkAgainMs(state, waiting, nowMs));
}

/**
 * The last check, unless it is old or a member has reported since. A small replica is stopped and
 * started within a second, by this rollout or by the previous holder of the group's lock. A check
 * from before that does not show whether it has caught up.
 */
export function freshCheck(state: ClusterState, nowMs: number): LastCheck | null {
  const { group } = state.checks;
  if (group === null || nowMs >= group.atMs + freshMs) return null;
  return group.progress === progressOf(state) ? group : null;
}

/**
 * Null instead of the wait if the member's node is down. An interrupted `stop` step may have ended
 * the node without recording that.
 */
export function unlessFoundDown(
  state: ClusterState,
  { spec }: Member,
  wait: ClusterAction,
  nowMs: number,
): ClusterAction | null {
  const group = freshCheck(state, nowMs);
  if (group === null) return { do: 'check-group' };
  const seen = group.members.find(({ member }) => member === spec.member);
  const isUnknown = seen === undefined || ('isAway' in seen && seen.isAway === true);
  return !isUnknown && seen.raft === null ? null : wait;
}

/** The delay before the next check, which grows the longer nothing has changed. */
export function checkAgainMs(state: ClusterState, waiting: Reason, nowMs: number): number {
  const afterMs = Math.max(firstCheckMs, nowMs - waitingSince(state.waiting, waiting, nowMs));
  return nowMs + Math.min(longestCheckMs, afterMs);
}
