/** Lists of migrations and rollouts, one line each. */
import { print, toJson, type OutputFormat } from './output.ts';
import { textTable } from './text-table.ts';

export function printRuns<Run extends { readonly run: string; readonly startedAt: string }>(
  format: OutputFormat,
  runs: readonly Run[],
  text: {
    /** The kind of items, such as `migrations`. */
    readonly what: string;
    /** The name of a run's subject, and its id. */
    readonly names: (run: Run) => readonly [string, string | null];
  },
): void {
  if (format === 'jsonl') {
    for (const run of runs) process.stdout.write(`${toJson(run)}\n`);
    return;
  }
  const { what, names } = text;
  print(format, runs, () =>
    runs.length === 0
      ? `no ${what}: none was started, or all are past Temporal’s retention period`
      : textTable(
          runs.map((run) => {
            const [name, id] = names(run);
            return [name, id ?? '?', run.run, run.startedAt];
          }),
        ),
  );
}
