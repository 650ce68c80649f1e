/** Keeps a run's last status on the page while its workflow does not answer. */
import { isRunReport } from '../client/http/own-responses.ts';
import type { RunView } from '../core/view/run-view.ts';

interface Report {
  readonly run: string;
  readonly status: unknown;
  readonly summary: RunView;
  readonly migrationId?: string | null;
  readonly rolloutId?: string | null;
}

function isUnanswered(state: unknown): boolean {
  return (
    isRunReport(state) && (state as Report).run === 'running' && (state as Report).status === null
  );
}

/** Why a run's state, or the overview, says nothing new of its workflows; null if it does. */
export function silenceOf(state: unknown): string | null {
  const { unanswered = null }: { readonly unanswered?: string | null | undefined } = isUnanswered(
    state,
  )
    ? (state as Report).summary
    : isRunReport(state)
      ? {}
      : (state ?? {});
  return unanswered && `No new status has arrived, because ${unanswered}`;
}

export class LastStatus {
  #answered: Report | null = null;

  /** @returns the state to show. An old status offers only the requests that need no workflow */
  shown(state: unknown): unknown {
    if (!isRunReport(state)) return state;
    const [report, last] = [state as Report, this.#answered];
    if (!isUnanswered(report)) this.#answered = report.run === 'running' ? report : null;
    if (!isUnanswered(report) || last === null || idOf(last) !== idOf(report)) return state;
    const { actions, unanswered, notes = [] } = report.summary;
    const known = [...(last.summary.notes ?? []), ...notes];
    return { ...last, summary: { ...last.summary, actions, unanswered, notes: known, next: null } };
  }
}

function idOf({ migrationId, rolloutId }: Report): string | null | undefined {
  return migrationId ?? rolloutId;
}
