/** The steps of one migration: those that ran, with their times, and those that remain. */
import {
  firstPhase,
  nextPhase,
  phases,
  stepsFrom,
  type Phase,
  type Position,
  type StepOutcome,
} from '../phases.ts';

/** One run of a step, or the soak, by the clock of the Temporal server. */
export interface TimedStep {
  readonly phase: Phase;
  readonly startedMs: number;
  readonly endedMs: number | null;
  /** Null while it runs, and if it failed or was cancelled. */
  readonly outcome: StepOutcome | null;
}

export const stepStates = ['done', 'current', 'interrupted', 'pending'] as const;

export interface StepView {
  readonly phase: Phase;
  readonly text: string;
  readonly state: (typeof stepStates)[number];
  /** Null if it has not run, or ran under an earlier workflow. */
  readonly startedMs: number | null;
  readonly endedMs: number | null;
  readonly outcome: StepOutcome | null;
}

export interface StepsSeen {
  readonly position: Required<Position>;
  readonly timeline: readonly TimedStep[];
  readonly isOpen: boolean;
  readonly isFinalized: boolean;
}

export function replicaSteps(seen: StepsSeen): StepView[] {
  const { position, timeline, isOpen } = seen;
  // The comparisons during a soak are part of it.
  const phase = position.phase === 'soak-validate' ? 'soak' : position.phase;
  const last = timeline.at(-1);
  const running = isOpen && last?.phase === phase && last.outcome === null ? last : null;
  const ran = timeline.map((step): StepView => {
    const unfinished = step === running ? 'current' : 'interrupted';
    const state = step.outcome === null ? unfinished : 'done';
    return { ...step, text: phases[step.phase].says, state };
  });
  const left = isOpen ? remaining({ ...position, phase }) : [];
  return [
    ...earlier(seen, timeline[0]?.phase ?? phase).map((step) => untimed(step, 'done')),
    ...ran,
    ...left
      .map((step, i) => untimed(step, i === 0 ? 'current' : 'pending'))
      .slice(running === null ? 0 : 1),
  ];
}

/** The steps that an earlier workflow must have run for this one to begin at `first`. */
function earlier({ position: { mode }, isFinalized }: StepsSeen, first: Phase): readonly Phase[] {
  const forward = stepsFrom(firstPhase[mode], mode);
  if (first === 'ended' && isFinalized) return forward;
  return forward.slice(0, Math.max(0, forward.indexOf(first)));
}

function remaining(position: Position): Phase[] {
  const steps: Phase[] = [];
  for (let { phase } = position; phase !== 'ended';) {
    steps.push(phase);
    phase = nextPhase({ ...position, phase }, 'done');
  }
  return steps;
}

function untimed(phase: Phase, state: StepView['state']): StepView {
  return { phase, text: phases[phase].says, state, startedMs: null, endedMs: null, outcome: null };
}
