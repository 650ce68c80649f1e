/** The interface that a watch needs from the report of a replica, a cluster or a fleet. */
import type { RunState } from '../../client/temporal/workflow-calls.ts';
import type { ProgressView } from '../../core/view/progress-view.ts';
import type { RunView } from '../../core/view/run-view.ts';

export interface Watched {
  readonly run: RunState;
  /** Null until the run has ended. */
  readonly outcome: string | null;
  /** Nothing continues before an operator has repaired something. */
  readonly needsOperator: boolean;
  /** Only `finalize` remains. */
  readonly awaitsComplete: boolean;
  /** One line for each thing that may change. If the output is a pipe, new lines are printed. */
  readonly news: readonly string[];
  /** Whether the run has reached or passed this phase or state. */
  hasReached(state: string): boolean;
}

/** A bulk step's progress is reported only in steps of a tenth. */
export function tenthsText(what: string, done: number, total: number): string[] {
  const tenths = total > 0 ? Math.min(10, Math.floor((done * 10) / total)) : 0;
  return tenths === 0 ? [] : [`${what} ${tenths * 10} %`];
}

export function progressNews(what: string, progress: ProgressView | null): string[] {
  return tenthsText(what, progress?.percent ?? 0, 100);
}

/** Why there is no status, unless the outcome says all that a watch needs. */
export function unansweredNews(view: Pick<RunView, 'unanswered' | 'outcome'>): string[] {
  const { unanswered, outcome } = view;
  return unanswered === null || outcome !== null ? [] : [`status unknown: ${unanswered}`];
}

/** The lines for a run that is over or waits for an operator; the same for all kinds of run. */
export function endingNews(
  { run, outcome }: Pick<Watched, 'run' | 'outcome'>,
  failure: string | null,
): string[] {
  const ended = run === 'running' ? [] : [outcome === null ? `ended ${run}` : `outcome ${outcome}`];
  return [...(failure === null ? [] : [`failed: ${failure}`]), ...ended];
}
