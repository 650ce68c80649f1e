/** A report's `interruption`: the part of its situation that describes an interrupted run. */
import type { PlainHold } from '../decisions/decision.ts';
import type { Cause } from '../situation/answers.ts';
import { resumeCommand, subjectText } from '../situation/commands.ts';
import type { Situation } from '../situation/situation.ts';

export { interruptionCauses } from '../situation/answers.ts';
export { resumeCommand, subjectText };

export interface Interruption {
  readonly cause: Cause;
  /** The replicas whose nodes are stopped. */
  readonly down: readonly string[];
  /** The replicas whose agents have not answered. Null if the replicas are unknown. */
  readonly unchecked: readonly string[] | null;
  readonly hold: PlainHold | null;
  readonly next: string;
}

/** Whether the run may be interrupted, judging only by Temporal's description of its workflow. */
export function mayBeInterrupted({
  run,
  outcome,
}: {
  readonly run: string;
  readonly outcome?: string | null;
}): boolean {
  return run !== 'running' && (run !== 'completed' || outcome === 'abandoned');
}

export function interruptionIn(situation: Situation, cause: Cause): Interruption {
  const { subject, down, unchecked, holds, next } = situation;
  const [hold = null] = holds.flatMap(({ kind, by, reason }) =>
    kind === 'abandoned' ? [] : { kind, by, reason },
  );
  const areUnknown = !subject.startsWith('replica/') && unchecked.includes(subjectText(subject));
  const command = next?.command ?? resumeCommand(subject, { ifInterrupted: true });
  return { cause, down, unchecked: areUnknown ? null : unchecked, hold, next: command };
}
