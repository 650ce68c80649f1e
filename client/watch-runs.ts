/** Reports of a run until it has ended. */
import { setTimeout as delay } from 'node:timers/promises';

import type { RunState } from './temporal/workflow-calls.ts';

export interface WatchOptions {
  /** Absent: one second. */
  readonly intervalMs?: number;
  /** The report under way is the one at the end. */
  readonly signal?: AbortSignal;
}

/**
 * How often a run that is over is asked what it came to: its worker may be busy, or just starting.
 */
export const lastAsks = 5;

/** One after each `intervalMs`. */
export async function* watchRuns<
  Report extends { readonly run: RunState; readonly status?: unknown },
>(
  status: () => Promise<Report>,
  { intervalMs = 1000, signal }: WatchOptions = {},
): AsyncGenerator<Report> {
  for (let asked = 0; asked < lastAsks;) {
    const report = await status();
    yield report;
    if (signal?.aborted) return;
    if (report.run !== 'running') {
      if (report.status !== null) return;
      asked += 1;
    }
    await delay(intervalMs);
  }
}
