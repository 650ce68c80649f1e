/** Waits for the end of a migration or rollout through an API before 0.11.0. */
import { setTimeout as delay } from 'node:timers/promises';

import { fail } from '../../core/errors.ts';
import type { RunReport } from '../temporal/workflow-calls.ts';

const askAgainMs = 2_000;

/**
 * Returns the status with which a run has completed. It waits while no control worker answers.
 * @param subject the run's name in messages
 * @throws `run.failed`, `run.interrupted`, and the errors of `run`
 */
export async function finalStatus<Status extends { readonly outcome: string | null }>(
  subject: string,
  run: {
    readonly status: () => Promise<RunReport<Status>>;
    readonly watch: () => AsyncIterable<RunReport<Status>>;
  },
): Promise<Status & { readonly outcome: NonNullable<Status['outcome']> }> {
  for (; ; await delay(askAgainMs)) {
    // Events are shared between watchers, and may still be those of the subject's previous run.
    let report = await run.status();
    if (report.run === 'running') {
      const { startedAt } = report;
      for await (const seen of run.watch()) {
        if (seen.run === 'running') continue;
        if (seen.startedAt >= startedAt) report = seen;
        break;
      }
    }
    const { run: state, status, failure } = report;
    if (state === 'running') continue;
    if (state === 'failed') throw fail('run.failed', { subject, reason: failure ?? 'unknown' });
    if (state !== 'completed') throw fail('run.interrupted', { subject, state });
    if (status?.outcome != null) return { ...status, outcome: status.outcome };
  }
}
