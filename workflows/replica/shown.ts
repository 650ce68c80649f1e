/** Publishes a migration's state in its status, its result and Temporal's lists. */
import { commonFactsOf, factsOf } from '../../core/migration/step-facts.ts';
import { waitingSince } from '../shared/actions.ts';
import { keepShown } from '../shared/attributes.ts';
import { isPaused } from './decisions.ts';
import type { ReplicaAction } from './next-action.ts';
import { phaseOf, rollbackReasonOf, type ReplicaState } from './state.ts';
import { warningOf } from './status.ts';

const queries: readonly ReplicaAction['do'][] = [
  'probe',
  'watch-space',
  'request-lock',
  'read-record',
  'read-release',
  'roll-call',
  'check-stop',
  'read-node',
  'find-adoption',
  'read-local-pause',
  'read-freezes',
  'repeat-start',
];

/** Sets the status that is shown while `action` is carried out. */
export function show(state: ReplicaState, action: ReplicaAction, nowMs: number): void {
  if (!('waiting' in action)) {
    // The shown wait stays while the machine is down, and during periodic queries. A soak's wait
    // ends as soon as a rollback or a finalize is decided, even if checks still follow.
    const isDecided =
      state.decided.rollback !== null || (state.decided.complete !== null && !state.node.seal);
    const isOver = isDecided && ['soak', 'finalize'].includes(state.waiting?.kind ?? '');
    const isPart = queries.includes(action.do) && !isOver;
    if (!isPart && state.machine.away === null) state.waiting = null;
    return;
  }
  const { waiting } = action;
  state.waiting = waiting && { ...waiting, sinceMs: waitingSince(state.waiting, waiting, nowMs) };
}

export function showReplica(state: ReplicaState): () => boolean {
  const values = () => ({
    QuorumshiftPhase: phaseOf(state) ?? state.stage,
    QuorumshiftState: listedState(state),
  });
  return keepShown(state.searchAttributes, { values, isOver: () => state.stage === 'ended' });
}

/**
 * The migration's state in Temporal's lists. A paused copy is still a running step, so the workflow
 * has no wait for that pause.
 */
function listedState(state: ReplicaState): string {
  const { waiting, stage } = state;
  if (waiting !== null) return `waiting-${waiting.kind}`;
  return isPaused(state) && stage !== 'ended' ? 'waiting-paused' : stage;
}

/** Explains the outcome by a warning of finalize, a request, or the difference that was found. */
export function reasonOf(state: ReplicaState): string | null {
  const { abandon } = state.decided;
  const { results } = state.steps;
  const difference = results.findLast(({ outcome }) => outcome === 'different');
  const finalized = results.findLast((result) => factsOf(result, 'finalize') !== null);
  return (
    (finalized && warningOf(finalized)) ??
    abandon?.reason ??
    rollbackReasonOf(state) ??
    (difference && commonFactsOf(difference).reason) ??
    null
  );
}
