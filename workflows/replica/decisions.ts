/**
 * Applies the decisions in a migration's ledger (OPS-16). The migration's own pause delays every
 * action. A rollout's hold also keeps a stopped node down. The migration passes (ignores) a
 * rollout's hold in two cases: the migration is soaking, or a person requests a rollback while the
 * hold stands. Pure.
 */
import type { RequestedControl } from '../../activities/messages/migration.ts';
import {
  decisionOf,
  holdOf,
  idsOf,
  liftOf,
  unknownAuthor,
  type DecisionRequest,
  type Hold,
} from '../../core/decisions/decision.ts';
import { concerning, standingOf, type Ledger } from '../../core/decisions/ledger.ts';
import { learn, runHolds } from '../shared/decisions.ts';
import { passHolds, restoreLimit, sendControlAgain } from './parts/controls.ts';
import { decideFirst } from './parts/decided.ts';
import { isSoaking, phaseOf, type ReplicaState } from './state.ts';

/** The holds that delay the migration. */
export function bindingHolds(state: ReplicaState): Hold[] {
  return runHolds(state).filter(({ id }) => !state.controls.passed.includes(id));
}

export function isPaused(state: ReplicaState): boolean {
  return bindingHolds(state).length > 0;
}

/**
 * Stops the rollout's holds from delaying this migration. The migration's own pauses are never
 * passed.
 * @param ids the holds to pass; by default, all that stand
 */
export function passRolloutHolds(state: ReplicaState, ids?: readonly string[]): void {
  const ofRollout = runHolds(state).filter(({ subject }) => subject !== state.subject);
  passHolds(
    state,
    idsOf(ofRollout).filter((id) => ids?.includes(id) ?? true),
  );
  endPausedWait(state);
}

/**
 * Passes the rollout's holds if the migration is soaking or finalizing. Call this function after
 * each change of the ledger or of the phase.
 */
export function passIfServing(state: ReplicaState): void {
  if (isSoaking(state) || phaseOf(state) === 'finalize') passRolloutHolds(state);
}

export function takeDecisions(state: ReplicaState, copy: Ledger = []): void {
  const before = idsOf(bindingHolds(state)).join();
  if (learn(state, concerning(copy, state.subject)).length === 0) return;
  passIfServing(state);
  if (idsOf(bindingHolds(state)).join() !== before) sendControlAgain(state);
  endPausedWait(state);
  const abandon = standingOf(state.decisions, 'abandoned', state.subject);
  if (abandon !== undefined) decideFirst(state, 'abandon', abandon);
}

/**
 * Clears the wait of a pause that has ended, so that a report sent before the loop continues does
 * not name that wait.
 */
function endPausedWait(state: ReplicaState): void {
  const { kind, code } = state.waiting ?? {};
  if (kind === 'paused' && code === undefined && !isPaused(state)) state.waiting = null;
}

/** Takes the holds and the throttle that an earlier workflow has left on the machine. */
export function restoreControl(state: ReplicaState, control: RequestedControl): void {
  const { paused, holds = [], bytesPerSecond } = control;
  // Agents before 0.13.0 stored no author.
  const by = state.rollout.coordinator ?? unknownAuthor.by;
  const nameless = paused && !isPaused(state) ? [{ kind: 'paused', by, reason: '' } as const] : [];
  takeDecisions(
    state,
    (holds.length > 0 ? holds : nameless).map((hold) => holdOf(hold, state.subject)),
  );
  restoreLimit(state, bytesPerSecond);
}

/** Records a rollback that a person has requested directly from the migration. */
export function noteRollback(state: ReplicaState, given: DecisionRequest): void {
  if (standingOf(state.decisions, 'rolled-back', state.subject) === undefined)
    takeDecisions(state, [decisionOf('rolled-back', state.subject, given)]);
}

/** Ends a person's rollback decision, for a request that cancels or replaces the rollback. */
export function endRollback(state: ReplicaState, given: DecisionRequest): void {
  const back = state.decisions.filter(
    ({ kind, subject }) => kind === 'rolled-back' && subject === state.subject,
  );
  takeDecisions(state, liftOf(state.subject, idsOf(back), given));
}
