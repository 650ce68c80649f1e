/** Yields the reports of a run until it has ended. */
import { setTimeout as delay } from 'node:timers/promises';

import { awaitsResume } from './awaited-resume.ts';
import type { RunReport } from './temporal/workflow-calls.ts';

export interface WatchOptions {
  /** The time between two reports. Defaults to one second. */
  readonly intervalMs?: number;
  /** Ends the watch. On abort, the report in progress is the last one. */
  readonly signal?: AbortSignal;
  /** If the run is interrupted, keeps reporting until somebody has resumed it and it has ended. */
  readonly waitForResume?: boolean;
}

/** How many times a finished run is queried for its outcome. Its worker may be busy or starting. */
export const lastAsks = 5;

/** Yields a report once every `intervalMs`. `status` gets the last one, which names its run. */
export async function* watchRuns<
  Report extends Pick<RunReport<unknown>, 'run' | 'interruption'> & { readonly status?: unknown },
>(
  status: (last?: Report) => Promise<Report>,
  { intervalMs = 1000, signal, waitForResume = false }: WatchOptions = {},
): AsyncGenerator<Report> {
  let report: Report | undefined;
  for (let asked = 0; asked < lastAsks;) {
    report = await status(report);
    yield report;
    if (signal?.aborted) return;
    if (report.run !== 'running' && !(waitForResume && awaitsResume(report))) {
      if (report.status !== null || report.interruption !== undefined) return;
      asked += 1;
    }
    await delay(intervalMs);
  }
}
