/** A migration's failures, and its automatic attempts to keep the node up (AVAIL-3). */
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
  /**
   * When the record was last read during `problem`. The record is polled because an adoption on the
   * machine ends the problem.
   */
  recordReadMs = 0;
  /** Set during `problem` while repeated-start.ts repeats a start that failed in the rollback. */
  restart?: Restart | undefined;
  /** A repeated start has succeeded, and no operator has resumed after the first failure yet. */
  isRestarted = false;
  /**
   * The migration has changed direction automatically after a refused step. It does so at most once
   * for each request.
   */
  hasTurned = false;
  /**
   * The phase in which an operator resumed after a failure. Cleared once that phase's step has
   * answered.
   */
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

/** Clears a failure that needs no operator after all. */
export function dropProblem({ trouble }: Whole): void {
  trouble.problem = null;
  trouble.restart = undefined;
}

/**
 * Clears a failure that an operator has answered. The migration may then change direction
 * automatically once more.
 */
export function answerProblem(state: Whole): void {
  if (state.trouble.problem !== null) allowTurn(state);
  dropProblem(state);
  state.trouble.isRestarted = false;
}

export function noteResumed({ trouble }: Whole, phase: Phase | null): void {
  if (trouble.problem !== null) trouble.resumedIn = phase;
}

/** Clears `choices` and `resumedIn`, which are outdated once a step has returned a result. */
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

/** Forgets the failed steps after a revert, because the machine has lost them. */
export function forgetTrouble({ trouble }: Whole): void {
  Object.assign(trouble, { choices: [], suspended: undefined, hasTurned: false });
}

export function forgetHolders({ trouble }: Whole): void {
  trouble.repeated.held = 0;
}
