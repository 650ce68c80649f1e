/**
 * A migration without a rollout asks the control store for freezes before it begins, stops its
 * node, cuts over live or finalizes by itself (OPS-21). It must not depend on the store, so without
 * an answer it goes by the last one, which also names the coming freezes.
 */
import { CancellationScope, condition } from '@temporalio/workflow';

import {
  freezesFreshMs,
  frozenWaiting,
  standingAt,
  type Freeze,
} from '../../core/migration/freezes.ts';
import type { StepPhase } from '../../core/phases.ts';
import { waitFor, waitingSince } from '../shared/actions.ts';
import { pollAfterMs, readFreezes } from '../shared/freezes.ts';
import type { ReplicaAction } from './action.ts';
import { modeOf, type ReplicaState } from './state.ts';

/** How long the migration waits for the store. */
const answerMs = 10_000;

/** How long a node that was found down counts as down. */
const downMs = 60_000;

/** A rollout asks for its members. Without `notified`, there is no store. */
function asksItself(state: ReplicaState): boolean {
  const { coordinator, isGone } = state.rollout;
  const isAlone = coordinator === null || isGone;
  return isAlone && state.notified !== undefined;
}

export function standingFreeze(state: ReplicaState, nowMs: number): Freeze | undefined {
  return asksItself(state) ? standingAt(state.freezes?.known ?? [], nowMs)[0] : undefined;
}

/** Null unless a freeze is known to stand. @param alarmMs when to decide again in any case */
export function whileFrozen(
  state: ReplicaState,
  nowMs: number,
  alarmMs = Infinity,
): ReplicaAction | null {
  const freeze = standingFreeze(state, nowMs);
  if (freeze === undefined) return null;
  const waiting = frozenWaiting(freeze);
  const { readMs = 0 } = state.freezes ?? {};
  const againMs = readMs + pollAfterMs(readMs - waitingSince(state.waiting, waiting, nowMs));
  if (nowMs >= againMs) return { do: 'read-freezes' };
  return waitFor(waiting, Math.min(againMs, alarmMs, freeze.untilMs ?? Infinity));
}

/** Whether a freeze would hold this step back. It never holds a node that was just found down. */
export function isHeldByFreeze(state: ReplicaState, phase: StepPhase, nowMs: number): boolean {
  const { view, node } = state;
  if (phase === 'stop')
    return node.verdict?.isAbsent !== true || nowMs >= node.verdict.atMs + downMs;
  const isForward = view?.direction === 'forward' && !view.rollingBack;
  return phase === 'swap' && modeOf(state) === 'live' && isForward;
}

/** As {@link whileFrozen}, before a step that puts the member at risk. */
export function whileFrozenBefore(
  state: ReplicaState,
  step: StepPhase | 'own',
  nowMs: number,
): ReplicaAction | null {
  const frozen = whileFrozen(state, nowMs);
  if (frozen === null) return null;
  const { machine, node, locks, freezes } = state;
  // An interrupted `stop` step may end the node at any time, so each poll looks at the node too.
  const { atMs = -Infinity, isAbsent = false } = node.verdict ?? {};
  const isUnsure = isAbsent || atMs < (freezes?.readMs ?? 0);
  if (step === 'stop' && machine.isUntouched !== true && isUnsure)
    return { do: 'check-stop', isRollback: false };
  // Another member may need the group's lock for its rollback.
  return locks.held.length > 0 ? { do: 'release-locks' } : frozen;
}

/** Null once the store has been asked recently. */
export function untilFreezesRead(state: ReplicaState, nowMs: number): ReplicaAction | null {
  const isFresh = nowMs < (state.freezes?.readMs ?? -Infinity) + freezesFreshMs;
  return isFresh || !asksItself(state) ? null : { do: 'read-freezes' };
}

export async function refreshFreezes({ state }: { readonly state: ReplicaState }): Promise<void> {
  const { replica, migrationId } = state.input;
  const clusters = state.locks.groups ?? state.freezes?.clusters ?? [replica.cluster];
  let known = state.freezes?.known ?? [];
  let hasAnswered = false;
  const askedMs = Date.now();
  const scope = new CancellationScope();
  void scope
    .run(async () => (known = await readFreezes(migrationId, { clusters })))
    // If the store refuses the request, it logs the reason itself.
    .catch(() => {})
    .finally(() => (hasAnswered = true));
  const isInTime = await condition(() => hasAnswered, answerMs);
  if (!isInTime) scope.cancel();
  // After a control worker's outage the time is up, although the store has had no chance.
  const wasWithoutWorker = Date.now() > askedMs + answerMs + freezesFreshMs;
  state.freezes = { known, clusters, readMs: isInTime || wasWithoutWorker ? askedMs : Date.now() };
}
