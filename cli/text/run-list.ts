/** Lists of migrations and rollouts, one line each. */
import type { ListedRun } from '../../client/temporal/run-page.ts';
import { listedHeadline } from '../../core/view/headlines.ts';
import { print, toJson, type OutputFormat } from './output.ts';
import { textTable } from './text-table.ts';
import { momentText, stateText } from './view-text.ts';

export function printRuns<Run extends ListedRun & { readonly phase?: string | null }>(
  format: OutputFormat,
  runs: readonly Run[],
  text: {
    /** The kind of items, such as `migrations`. */
    readonly what: string;
    /** The heading of the first column. */
    readonly subject?: string;
    /** The name of a run's subject, and its id. */
    readonly names: (run: Run) => readonly [string, string | null];
  },
): void {
  if (format === 'jsonl') {
    for (const run of runs) process.stdout.write(`${toJson(run)}\n`);
    return;
  }
  const { what, subject = 'name', names } = text;
  const rows = runs.map((run) => {
    const [name, id] = names(run);
    const ended = run.closedAt === null ? '' : momentText(run.closedAt);
    return [name, id ?? '?', listedText(run), momentText(run.startedAt), ended];
  });
  print(format, runs, () =>
    runs.length === 0
      ? `no ${what}: none was started, or all are past Temporal’s retention period`
      : textTable([[subject, 'id', 'state', 'started', 'ended'], ...rows]),
  );
}

function listedText(run: ListedRun & { readonly phase?: string | null }): string {
  const state = stateText(listedHeadline(run));
  return run.phase == null ? state : `${state} (${run.phase})`;
}
