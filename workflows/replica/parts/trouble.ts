/** A migration's failures, and what it has tried by itself to keep its node up (AVAIL-3). */
import type { Loss } from '../../../core/migration/losses.ts';
import type { Phase } from '../../../core/phases.ts';
import type { Restart } from '../../../schemas/checkpoint/kept-run.ts';
import type { Waiting } from '../../../schemas/http/migration.ts';
import type { Reasoned } from '../../messages.ts';

export type Problem = Pick<Waiting, 'kind' | 'reason' | 'remedy' | 'code' | 'instead'>;

export class Trouble {
  /** The failure that stops the migration until an operator has decided. */
  problem: Problem | null = null;
  /** The losses that an operator may accept to end `problem`. */
  choices: readonly Loss[] = [];
  /** When the record was last read during `problem`, which an adoption on the machine ends. */
  recordReadMs = 0;
  /** During `problem`, while repeated-start.ts repeats a start that failed in the rollback. */
  restart?: Restart | undefined;
  /** A repeated start has succeeded, and no operator has resumed after the first failure yet. */
  isRestarted = false;
  /** It has changed direction by itself after a refused step, as it does once for each request. */
  hasTurned = false;
  /** The phase whose failure an operator has resumed, until its step has answered. */
  resumedIn: Phase | null = null;
  /** A rollback that failed halfway, and is cancelled so that the node runs while it waits. */
  suspended?: { readonly rollback: Reasoned; readonly problem: Problem } | undefined;
  /** The number of consecutive unsuccessful steps, by outcome. */
  readonly repeated = { held: 0, copied: 0, mirrored: 0 };
}

type Whole = { readonly trouble: Trouble };

export function noteProblem({ trouble }: Whole, problem: Problem, choices = trouble.choices): void {
  Object.assign(trouble, { problem, choices, suspended: undefined });
}

/** The failure needs no operator after all. */
export function dropProblem({ trouble }: Whole): void {
  trouble.problem = null;
  trouble.restart = undefined;
}

/** An operator has answered the failure, so the migration may turn by itself once more. */
export function answerProblem(state: Whole): void {
  if (state.trouble.problem !== null) allowTurn(state);
  dropProblem(state);
  state.trouble.isRestarted = false;
}

export function noteResumed({ trouble }: Whole, phase: Phase | null): void {
  if (trouble.problem !== null) trouble.resumedIn = phase;
}

/** A step has answered, so the last question is over. */
export function forgetQuestion({ trouble }: Whole): void {
  trouble.choices = [];
  trouble.resumedIn = null;
}

export function noteRecordRead({ trouble }: Whole, nowMs: number): void {
  trouble.recordReadMs = nowMs;
}

export function noteTurn({ trouble }: Whole, suspended = trouble.suspended): void {
  Object.assign(trouble, { hasTurned: true, suspended });
}

export function allowTurn({ trouble }: Whole): void {
  trouble.hasTurned = false;
}

export function planRestart({ trouble }: Whole, restart: Restart | undefined): void {
  trouble.restart = restart;
}

export function noteRestarted(state: Whole): void {
  dropProblem(state);
  state.trouble.isRestarted = true;
}

/** Counts an unsuccessful step, and fails with the problem at the limit. */
export function askAfter(
  { trouble }: Whole,
  count: keyof Trouble['repeated'],
  limit: number,
  problem: Problem,
): void {
  trouble.repeated[count] += 1;
  if (trouble.repeated[count] < limit) return;
  trouble.repeated[count] = 0;
  trouble.problem = problem;
}

/** The machine has lost the steps that had failed. */
export function forgetTrouble({ trouble }: Whole): void {
  Object.assign(trouble, { choices: [], suspended: undefined, hasTurned: false });
}

export function forgetHolders({ trouble }: Whole): void {
  trouble.repeated.held = 0;
}
