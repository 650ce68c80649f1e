/** Waits for a run's result through its interruptions, the same for every client (OPS-16). */
import { setTimeout as delay } from 'node:timers/promises';

import { hasCode, type ErrorCode } from '../core/errors.ts';
import { idIn, type CallOptions, type RunSubject } from './run-names.ts';
import type { RunReport } from './temporal/workflow-calls.ts';

export interface ResultOptions extends CallOptions {
  /** If the run is interrupted, keeps waiting until somebody has resumed it and it has ended. */
  readonly waitForResume?: boolean;
}

/** Each look at an interrupted run asks its machines. */
export const interruptedLookMs = 2_000;

/** A run that Temporal has lost is not found. */
const withoutWorkflow: readonly ErrorCode[] = [
  'run.interrupted',
  'run.not-found',
  'migration.not-found',
  'rollout.not-found',
];

type Seen = Pick<RunReport<unknown>, 'run' | 'interruption'>;

/** An abandoned run can be resumed too, but it has ended with that outcome. */
export function awaitsResume({ run, interruption }: Seen): boolean {
  return interruption !== undefined && run !== 'completed';
}

/** @param calls.latest the status of the subject's latest run */
export async function awaitedResult<Result>(
  given: RunSubject,
  { waitForResume = false, signal }: ResultOptions,
  calls: {
    readonly result: (subject: RunSubject) => Promise<Result>;
    readonly latest: () => Promise<Seen & Parameters<typeof idIn>[0]>;
  },
): Promise<Result> {
  if (!waitForResume) return calls.result(given);
  const subject = { ...given, id: given.id ?? idIn(await calls.latest()) };
  for (;;) {
    try {
      return await calls.result(subject);
    } catch (error) {
      if (!withoutWorkflow.some((code) => hasCode(error, code))) throw error;
      const latest = await calls.latest();
      const mayEnd = awaitsResume(latest) || latest.run === 'running' || latest.run === 'completed';
      if (idIn(latest) !== subject.id || !mayEnd) throw error;
    }
    await delay(interruptedLookMs, null, { signal }).catch(() => signal?.throwIfAborted());
  }
}
