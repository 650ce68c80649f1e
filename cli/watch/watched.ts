/** What a watch asks of a report, whether it is of a replica, a cluster or a fleet. */
import type { RunState } from '../../client/temporal/workflow-calls.ts';

export interface Watched {
  readonly run: RunState;
  /** Null until it has ended, and where nobody answers for its workflow. */
  readonly outcome: string | null;
  /** Nothing continues before an operator has repaired something. */
  readonly needsOperator: boolean;
  /** All is done but what `finalize` orders. */
  readonly awaitsComplete: boolean;
  /** One line for each thing that may change; those that are new are printed into a pipe. */
  readonly news: readonly string[];
  /** Whether it has come to this phase or state, or gone by it. */
  hasReached(state: string): boolean;
}

/** Of a bulk step's progress only each tenth is news. */
export function tenthsText(what: string, done: number, total: number): string[] {
  const tenths = total > 0 ? Math.min(10, Math.floor((done * 10) / total)) : 0;
  return tenths === 0 ? [] : [`${what} ${tenths * 10} %`];
}

/** What a run that is over, or waits for someone, has to say: alike for all. */
export function endingNews(
  { run, outcome }: Pick<Watched, 'run' | 'outcome'>,
  failure: string | null,
): string[] {
  const ended = run === 'running' ? [] : [outcome === null ? `ended ${run}` : `outcome ${outcome}`];
  return [...(failure === null ? [] : [`failed: ${failure}`]), ...ended];
}
