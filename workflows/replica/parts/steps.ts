/** What a migration's checks and steps have found, and when they ran. No decision waits for it. */
import type { Downtime } from '../../../core/migration/downtime.ts';
import type { Phase, StepOutcome } from '../../../core/phases.ts';
import type { TimedStep } from '../../../core/view/replica-steps.ts';
import type { StepResult } from '../../../schemas/binding-record.ts';
import type { Finding } from '../../../activities/contract.ts';

/** Several times the number of steps in a migration with a rollback. */
const keptSteps = 200;

export class Steps {
  findings: readonly Finding[] = [];
  results: readonly StepResult[] = [];
  timeline: readonly TimedStep[] = [];
  /** The downtime in the machine's journal when this workflow last took the replica over. */
  journaled?: Downtime & { readonly atMs: number };
  /** The record's reason for the rollback. The machine may have decided before a request. */
  recordedReason?: string | undefined;
}

type Whole = { readonly steps: Steps };

export function noteFindings({ steps }: Whole, findings: readonly Finding[]): void {
  steps.findings = findings;
}

export function noteResult(state: Whole, result: StepResult): void {
  state.steps.results = [...state.steps.results, result].slice(-keptSteps);
}

export function noteJournaled({ steps }: Whole, downtime: Downtime, atMs: number): void {
  steps.journaled = { ...downtime, atMs };
}

export function noteRecordedReason({ steps }: Whole, reason: string | undefined): void {
  steps.recordedReason = reason;
}

/** The machine has lost these steps. */
export function forgetSteps({ steps }: Whole): void {
  steps.results = steps.timeline = [];
}

/** A step that failed is replaced by its next run. The comparisons of a soak are part of it. */
export function noteBeginning(state: Whole, phase: Phase, nowMs: number): void {
  if (phase === 'soak-validate') return;
  noteEnd(state, { phase: 'soak', outcome: 'done' }, nowMs);
  const { timeline } = state.steps;
  const last = timeline.at(-1);
  const before = last?.phase === phase && last.outcome === null ? timeline.slice(0, -1) : timeline;
  const step = { phase, startedMs: nowMs, endedMs: null, outcome: null };
  state.steps.timeline = [...before, step].slice(-keptSteps);
}

/** The soak began under an earlier workflow. */
export function backdateSoak({ steps }: Whole, startedMs: number): void {
  steps.timeline = steps.timeline.map((one) =>
    one.phase === 'soak' ? { ...one, startedMs } : one,
  );
}

/** Ends the newest step, if it is of this phase and still runs. */
export function noteEnd(
  { steps }: Whole,
  { phase, outcome }: { readonly phase: Phase; readonly outcome: StepOutcome | null },
  nowMs: number,
): void {
  const last = steps.timeline.at(-1);
  if (last?.phase !== phase || last.endedMs !== null) return;
  steps.timeline = [...steps.timeline.slice(0, -1), { ...last, endedMs: nowMs, outcome }];
}

/** Whether nothing was awaited since this step ended. A workflow's clock moves only in a wait. */
export function hasJustEnded({ steps }: Whole, phase: Phase, nowMs: number): boolean {
  const last = steps.timeline.at(-1);
  return last?.phase === phase && last.endedMs === nowMs;
}
