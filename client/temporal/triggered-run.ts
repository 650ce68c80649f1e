/**
 * Triggers a schedule's run, and finds it again. Temporal answers a trigger with nothing, so the
 * trigger brings its own time, after which Temporal names the run's workflow.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';

import { status } from '@grpc/grpc-js';
import {
  ScheduleNotFoundError,
  WorkflowNotFoundError,
  type Client,
  type ScheduleDescription,
} from '@temporalio/client';
import { msToTs, tsToMs } from '@temporalio/common/time';

import { describeWorkflow } from '../../activities/control/describe-workflow.ts';
import { fail } from '../../core/errors.ts';
import { scheduledRunWorkflowId, scheduleId } from '../../core/ids.ts';
import { hasStatus } from '../../worker/temporal/grpc-status.ts';
import type { ScheduledFleetResult } from '../../workflows/messages.ts';
import type { CallOptions } from '../run-names.ts';
import type { ScheduleRun, ScheduleRunResult } from '../schedules/schedule-run.ts';
import { abortable, resultError } from './run-result.ts';

/** Temporal has started, buffered or skipped a trigger within this time. */
const appliedMs = 5_000;
const lookMs = 250;

/** How far the clocks of Temporal's own machines may differ. */
const skewMs = 500;

/**
 * Returns once Temporal has started, buffered or skipped the run.
 * @param now the clock of a {@link triggerTurn}
 * @returns the run's scheduled time
 */
export async function triggerRun(
  client: Client,
  before: ScheduleDescription,
  now: () => Date = () => new Date(),
): Promise<string> {
  const { scheduleId: id, info, raw } = before;
  // A workflow id has only the second, and a fraction tells a trigger from a due run.
  const taken = new Set(info.recentActions.map(({ scheduledAt }) => secondOf(scheduledAt)));
  let at = now();
  for (; taken.has(secondOf(at)) || at.getMilliseconds() === 0; at = now())
    await delay(1001 - at.getMilliseconds());
  const { namespace, identity } = client.options;
  const overlapPolicy = raw.schedule?.policies?.overlapPolicy ?? null;
  const patch = { triggerImmediately: { overlapPolicy, scheduledTime: msToTs(at.getTime()) } };
  await client.workflowService
    .patchSchedule({ namespace, identity, scheduleId: id, requestId: randomUUID(), patch })
    .catch((error: unknown) => {
      throw hasStatus(error, status.NOT_FOUND) ? new ScheduleNotFoundError('deleted', id) : error;
    });
  await untilApplied(client, before);
  return at.toISOString();
}

/** After this, a wait for the run needs no clock to tell that it was skipped. */
async function untilApplied(client: Client, before: ScheduleDescription): Promise<void> {
  const handle = client.schedule.getHandle(before.scheduleId);
  for (const untilMs = performance.now() + appliedMs; performance.now() < untilMs;) {
    // An error here would make the caller trigger it again.
    const after = await handle.describe().catch(() => null);
    if (after === null || runsOf(after) > runsOf(before)) return;
    await delay(lookMs);
  }
}

function runsOf({ info, raw }: ScheduleDescription): number {
  return info.numActionsTaken + info.numActionsSkippedOverlap + Number(raw.info?.bufferSize ?? 0);
}

/** @throws `schedule.not-begun`, `schedule.not-found`, `run.not-found`, and as {@link resultError} */
export async function triggeredResult(
  client: Client,
  run: ScheduleRun,
  options: CallOptions = {},
): Promise<ScheduleRunResult> {
  const result = await abortable(client, options, async () => {
    try {
      const workflowId = await untilStarted(client, run, options);
      return (await client.workflow.result(workflowId)) as ScheduledFleetResult;
    } catch (cause) {
      if (cause instanceof ScheduleNotFoundError)
        throw fail('schedule.not-found', { schedule: run.schedule });
      if (cause instanceof WorkflowNotFoundError) throw forgottenError(run);
      throw resultError(client, `schedule ${run.schedule}`, cause);
    }
  });
  if (result.outcome === 'skipped') throw notBegunError(run, result.reason);
  const { rolloutId, outcome, counts, reason, totals } = result;
  return { rolloutId, outcome, counts, reason, ...(totals && { totals }) };
}

/** @returns the run's workflow id */
async function untilStarted(
  client: Client,
  run: ScheduleRun,
  { signal }: CallOptions,
): Promise<string> {
  const at = new Date(run.scheduledAt);
  const workflowId = `${scheduledRunWorkflowId(run.schedule)}-${secondOf(at)}`;
  const untilMs = Math.min(at.getTime(), Date.now()) + appliedMs;
  for (; ; await delay(lookMs, null, { signal })) {
    if ((await describeWorkflow(client, workflowId)) !== null) return workflowId;
    const { raw, info } = await client.schedule.getHandle(scheduleId(run.schedule)).describe();
    for (const { scheduleTime, startWorkflowResult: started } of raw.info?.recentActions ?? []) {
      // Temporal up to 1.28 uses its own time, a moment later and finer than a millisecond.
      const [leastMs, mostMs] =
        (scheduleTime?.nanos ?? 0) % 1e6 === 0 ? [0, 0] : [-skewMs, appliedMs];
      const laterMs = tsToMs(scheduleTime) - at.getTime();
      if (started?.workflowId && laterMs >= leastMs && laterMs <= mostMs) return started.workflowId;
    }
    if (Date.now() < untilMs) continue;
    const isPassed = info.recentActions.some(({ scheduledAt }) => scheduledAt > at);
    const isOlder = info.recentActions.every(({ scheduledAt }) => scheduledAt > at);
    if (isOlder && info.numActionsTaken > info.recentActions.length) throw forgottenError(run);
    if (isPassed || Number(raw.info?.bufferSize ?? 0) === 0)
      throw notBegunError(run, 'Temporal has skipped it');
    // Only the end of the previous run matters here, and not its outcome.
    for (const { workflow } of info.runningActions)
      await client.workflow.result(workflow.workflowId).catch(() => {});
  }
}

function forgottenError({ schedule, scheduledAt }: ScheduleRun): Error {
  return fail('run.not-found', { id: scheduledAt, subject: `schedule ${schedule}` });
}

function notBegunError({ schedule, scheduledAt }: ScheduleRun, reason: string): Error {
  return fail('schedule.not-begun', { schedule, scheduledAt, reason });
}

function secondOf(at: Date): string {
  return at.toISOString().replace(/\.\d+Z$/, 'Z');
}
