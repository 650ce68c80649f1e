/** One attempt of a step, as its body sees it. `step-runner.ts` makes it. */
import type { StepPhase } from '../../core/phases.ts';
import type { Migration } from '../../storage/binding/migration/copies.ts';
import type { StepEnding, StepGuard } from '../../storage/binding/migration/step-guard.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { AgentContext, Attempt } from '../agent-context.ts';
import type { StepRequest } from '../contract.ts';

export interface Step {
  readonly phase: StepPhase;
  readonly context: AgentContext;
  readonly request: StepRequest;
  readonly store: RecordStore;
  readonly guard: Omit<StepGuard, 'migration'> & { readonly migration: Migration };
  readonly attempt: Attempt;
  /** For `finalize`: what this attempt's check has found wrong with the target (CUT-18). */
  readonly targetDoubt?: string | null;
}

/** Does the phase's work through `step.guard`. Its return value ends the step. */
export type StepBody = (step: Step) => Promise<StepEnding>;
