/** The steps of one migration: those that ran, with their times, and those that remain. */
import { commonFactsOf, factsOf } from '../migration/step-facts.ts';
import {
  firstPhase,
  nextPhase,
  phaseDescription,
  stepsFrom,
  type Direction,
  type Phase,
  type Position,
  type StepOutcome,
} from '../phases.ts';

/** One run of a step, or the soak, by the clock of the Temporal server. */
export interface TimedStep {
  readonly phase: Phase;
  readonly startedMs: number;
  readonly endedMs: number | null;
  /** The step's outcome. Null while it runs, and if it failed or was cancelled. */
  readonly outcome: StepOutcome | null;
}

export const stepStates = ['done', 'current', 'interrupted', 'pending'] as const;

export interface StepView {
  readonly phase: Phase;
  readonly text: string;
  readonly state: (typeof stepStates)[number];
  /** When the step began. Null if it has not run, or ran under an earlier workflow. */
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
  const ran = timeline.map((step, i): StepView => {
    const unfinished = step === running ? 'current' : 'interrupted';
    const state = step.outcome === null ? unfinished : 'done';
    return { ...step, text: phaseDescription(step.phase, directionAt(seen, i)), state };
  });
  const left = isOpen ? remaining({ ...position, phase }) : [];
  return [
    ...earlier(seen, timeline[0]?.phase ?? phase).map((step) => untimed(step, 'done')),
    ...ran,
    ...left
      .map((step, i) => untimed(step, i === 0 ? 'current' : 'pending', position.direction))
      .slice(running === null ? 0 : 1),
  ];
}

/**
 * Finds the direction in which a step of the timeline ran. A reversal repeats the steps of the
 * forward direction.
 */
function directionAt({ timeline, position }: StepsSeen, index: number): Direction {
  const turn = timeline.slice(0, index).findLast(({ phase }) => turns.includes(phase));
  if (turn !== undefined) {
    return turn.outcome === 'different' || turn.outcome === 'lost' ? 'back' : 'forward';
  }
  // An earlier workflow may have begun the reversal.
  return timeline.some(({ phase }) => turns.includes(phase)) ? 'forward' : position.direction;
}

/** The steps that may exchange the roles of source and target. */
const turns: readonly Phase[] = ['rollback-digest', 'rollback-validate', 'forward-restore'];

/** How long the writers of a live replica waited, summed over the runs of each step. */
export function writerPauses(
  results: readonly { readonly did: Phase; readonly info: object }[],
): { readonly ms: number; readonly at: string }[] {
  const totals = new Map<Phase, number>();
  for (const result of results) {
    // Releases before 0.9.0 measured only the change of the primary.
    const { heldMs: ms = factsOf(result, 'swap', 'rollback-swap')?.pauseMs ?? 0 } =
      commonFactsOf(result);
    if (ms > 0) totals.set(result.did, (totals.get(result.did) ?? 0) + ms);
  }
  return [...totals].map(([did, ms]) => ({ ms, at: did === 'swap' ? 'cutover' : `step ${did}` }));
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

function untimed(phase: Phase, state: StepView['state'], direction?: Direction): StepView {
  return {
    phase,
    text: phaseDescription(phase, direction),
    state,
    startedMs: null,
    endedMs: null,
    outcome: null,
  };
}
