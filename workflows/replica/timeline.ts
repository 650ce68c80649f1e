/** Records when a migration's steps ran. The order of the steps does not depend on it. Pure. */
import type { Phase, StepOutcome } from '../../core/phases.ts';
import type { ReplicaState } from './state.ts';

/** Several times the number of steps in a migration with a rollback. */
const keptSteps = 200;

/** A step that failed is replaced by its next run. The comparisons of a soak are part of it. */
export function noteBeginning(state: ReplicaState, phase: Phase, nowMs: number): void {
  if (phase === 'soak-validate') return;
  noteEnd(state, { phase: 'soak', outcome: 'done' }, nowMs);
  const { timeline = [] } = state;
  const last = timeline.at(-1);
  const before = last?.phase === phase && last.outcome === null ? timeline.slice(0, -1) : timeline;
  const step = { phase, startedMs: nowMs, endedMs: null, outcome: null };
  state.timeline = [...before, step].slice(-keptSteps);
}

/** Ends the newest step, if it is of this phase and still runs. */
export function noteEnd(
  state: ReplicaState,
  { phase, outcome }: { readonly phase: Phase; readonly outcome: StepOutcome | null },
  nowMs: number,
): void {
  const { timeline = [] } = state;
  const last = timeline.at(-1);
  if (last?.phase !== phase || last.endedMs !== null) return;
  state.timeline = [...timeline.slice(0, -1), { ...last, endedMs: nowMs, outcome }];
}

/**
 * Whether nothing was awaited since this step ended. A workflow's clock advances only in a wait.
 */
export function hasJustEnded({ timeline }: ReplicaState, phase: Phase, nowMs: number): boolean {
  const last = timeline?.at(-1);
  return last?.phase === phase && last.endedMs === nowMs;
}
