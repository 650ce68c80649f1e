/**
 * The rules of next-action.ts for a migration's holds, by core/migration/hold-table.ts. A rollout
 * asks the store for its members, so only a migration without a rollout asks for freezes itself.
 * Pure.
 */
import { replicaText } from '../../core/ids.ts';
import { frozenWaiting } from '../../core/migration/freezes.ts';
import { holdsBack, whyHeld, type HeldAction } from '../../core/migration/hold-table.ts';
import { addOverrides } from '../../core/migration/overrides.ts';
import type { Phase } from '../../core/phases.ts';
import { waitFor, waitingSince } from '../shared/actions.ts';
import { storeWaiting } from '../shared/audit-log.ts';
import {
  areHoldsFresh,
  freezeEndMs,
  pollAfterMs,
  standingFreezes,
  type HoldQuestion,
} from '../shared/hold-check.ts';
import type { ReplicaAction } from './action.ts';
import { isPaused } from './decisions.ts';
import { whilePausedLocally } from './local-pause.ts';
import { isOwned } from './ownership.ts';
import type { Problem } from './parts/trouble.ts';
import { isSoaking, modeOf, phaseOf, type ReplicaState } from './state.ts';

/** How long a node that was found down counts as down. */
const downMs = 60_000;

/**
 * Maps the step to its entry in the table of holds. Stopping a node that was just found down counts
 * as bringing the node back.
 */
export function heldActionOf(state: ReplicaState, phase: Phase, nowMs: number): HeldAction {
  const { view, node } = state;
  if (isSoaking(state)) return state.decided.complete === null ? 'soak' : 'finalize';
  const isDown = node.verdict?.isAbsent === true && nowMs < node.verdict.atMs + downMs;
  if (phase === 'stop') return isDown ? 'bring-back' : 'begin';
  if (view?.direction !== 'forward' || view.rollingBack) return 'rollback';
  return phase === 'swap' && modeOf(state) === 'live' ? 'cut-over-live' : 'bring-back';
}

/** The wait of a migration that is paused, by a request or on its machine; otherwise null. */
export function whilePaused(
  state: ReplicaState,
  action: HeldAction,
  nowMs: number,
): ReplicaAction | null {
  if (isPaused(state) && holdsBack('member-pause', action))
    return waitFor({ kind: 'paused', reason: 'an operator paused it', remedy: 'resume' });
  return holdsBack('local-pause', action) ? whilePausedLocally(state, nowMs) : null;
}

function asksItself({ rollout, hasStore }: ReplicaState): boolean {
  return hasStore && (rollout.coordinator === null || rollout.isGone);
}

/**
 * Whether the migration relies on the store's last answer, because the store does not answer and an
 * operator has allowed `unknown-freezes`.
 */
function goesWithoutStore(state: ReplicaState): boolean {
  const terms = addOverrides(state.controls, state.input.policy.allow);
  return state.log.problem !== null && terms.allow.includes('unknown-freezes');
}

/**
 * The wait for a freeze that stands or may stand; otherwise null.
 * @param alarmMs the latest time at which to decide again
 */
export function whileFrozen(
  state: ReplicaState,
  action: HeldAction,
  nowMs: number,
  alarmMs = Infinity,
): ReturnType<typeof waitFor<Problem>> | null {
  if (!asksItself(state)) return null;
  const [freeze] = standingFreezes(state, nowMs);
  if (freeze !== undefined && holdsBack('freeze', action))
    return waitFor(frozenWaiting(freeze), Math.min(alarmMs, freezeEndMs(state, freeze)));
  const { problem } = state.log;
  const isUnknown = problem !== null && !areHoldsFresh(state, nowMs) && !goesWithoutStore(state);
  const why = whyHeld(isUnknown ? ['unknown'] : [], action);
  if (problem === null || why === null) return null;
  const { reason, remedy, ...wait } = storeWaiting(problem.reason);
  const allow = `quorumshift resume ${replicaText(state.input.replica)} --lift none --allow unknown-freezes`;
  const advice = `${remedy}; if you know that it is not frozen, run "${allow}"`;
  return waitFor({ ...wait, reason: `${why}; ${reason}`, remedy: advice }, alarmMs);
}

/** As {@link whileFrozen}, before a step that puts the member at risk. */
export function whileFrozenBefore(
  state: ReplicaState,
  action: HeldAction,
  nowMs: number,
): ReplicaAction | null {
  const frozen = whileFrozen(state, action, nowMs);
  return frozen && withoutRisk(state, frozen, nowMs);
}

/** Waits without holding the group's lock, and checks during the wait whether the node is down. */
export function withoutRisk(
  state: ReplicaState,
  wait: ReturnType<typeof waitFor<Problem>>,
  nowMs: number,
): ReplicaAction {
  const { machine, node, locks } = state;
  // An interrupted `stop` step may still stop the node at any time, so the node is checked during
  // the wait.
  const mayStop = isOwned(machine) && phaseOf(state) === 'stop' && machine.isUntouched !== true;
  const { atMs = 0, isAbsent = false } = node.verdict ?? {};
  const waitedMs = atMs - waitingSince(state.waiting, wait.waiting, nowMs);
  const lookMs = mayStop ? atMs + pollAfterMs(waitedMs) : Infinity;
  if (mayStop && (isAbsent || nowMs >= lookMs)) return { do: 'check-stop', isRollback: false };
  // Another member may need the group's lock for its rollback.
  if (locks.held.length > 0) return { do: 'release-locks' };
  return { ...wait, untilMs: Math.min(wait.untilMs, lookMs) };
}

/**
 * Asks the store for freezes. Null if the store was asked recently, or if no freeze applies to the
 * action.
 */
export function untilFreezesRead(
  state: ReplicaState,
  action: HeldAction,
  nowMs: number,
): ReplicaAction | null {
  const isKnown = areHoldsFresh(state, nowMs) || goesWithoutStore(state);
  return asksItself(state) && holdsBack('unknown', action) && !isKnown
    ? { do: 'read-freezes' }
    : null;
}

export function holdQuestion(state: ReplicaState): HoldQuestion {
  const { replica, migrationId: id } = state.input;
  return {
    request: () => ({ id, freezesOf: { clusters: state.locks.known ?? [replica.cluster] } }),
    // Also poll while the store is unavailable, because a store that refuses audit lines may still
    // answer this question.
    isFrozen: () =>
      state.waiting?.kind === (state.log.problem === null ? 'frozen' : 'host-unreachable'),
  };
}
