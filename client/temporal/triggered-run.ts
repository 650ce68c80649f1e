/**
 * Triggers a schedule's run, and finds it again. Temporal answers a trigger with nothing, so the
 * trigger brings its own time, after which Temporal names the run's workflow.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';

import { status } from '@grpc/grpc-js';
import { ScheduleNotFoundError, type Client, type ScheduleDescription } from '@temporalio/client';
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

/** @returns the run's scheduled time */
export async function triggerRun(
  client: Client,
  { scheduleId: id, info, raw }: ScheduleDescription,
): Promise<string> {
  // A workflow id has only the second, and a fraction tells a trigger from a due run.
  const taken = new Set(info.recentActions.map(({ scheduledAt }) => secondOf(scheduledAt)));
  let at = new Date();
  for (; taken.has(secondOf(at)) || at.getMilliseconds() === 0; at = new Date())
    await delay(1001 - at.getMilliseconds());
  const { namespace, identity } = client.options;
  const overlapPolicy = raw.schedule?.policies?.overlapPolicy ?? null;
  const patch = { triggerImmediately: { overlapPolicy, scheduledTime: msToTs(at.getTime()) } };
  await client.workflowService
    .patchSchedule({ namespace, identity, scheduleId: id, requestId: randomUUID(), patch })
    .catch((error: unknown) => {
      throw hasStatus(error, status.NOT_FOUND) ? new ScheduleNotFoundError('deleted', id) : error;
    });
  return at.toISOString();
}

/** @throws `schedule.not-begun`, `schedule.not-found`, and as {@link resultError} */
export async function triggeredResult(
  client: Client,
  run: ScheduleRun,
  options: CallOptions = {},
): Promise<ScheduleRunResult> {
  const result = await abortable(client, options, async () => {
    try {
      const workflowId = await untilStarted(client, run, options);
      options.signal?.throwIfAborted();
      return (await client.workflow.result(workflowId)) as ScheduledFleetResult;
    } catch (cause) {
      if (cause instanceof ScheduleNotFoundError)
        throw fail('schedule.not-found', { schedule: run.schedule });
      throw resultError(client, `schedule ${run.schedule}`, cause);
    }
  });
  if (result.outcome === 'skipped') throw notBegunError(run, result.reason);
  const { rolloutId, outcome, counts, reason } = result;
  return { rolloutId, outcome, counts, reason };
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
      // Some servers use their own time, a moment later and finer than a millisecond.
      const slackMs = (scheduleTime?.nanos ?? 0) % 1e6 === 0 ? 0 : appliedMs;
      const laterMs = tsToMs(scheduleTime) - at.getTime();
      if (started?.workflowId && laterMs >= 0 && laterMs <= slackMs) return started.workflowId;
    }
    if (Date.now() < untilMs) continue;
    const isPassed = info.recentActions.some(({ scheduledAt }) => scheduledAt > at);
    if (isPassed || Number(raw.info?.bufferSize ?? 0) === 0)
      throw notBegunError(run, 'Temporal has skipped it, or no longer knows it');
    // Only the end of the previous run matters here, and not its outcome.
    for (const { workflow } of info.runningActions)
      await client.workflow.result(workflow.workflowId).catch(() => {});
  }
}

function notBegunError({ schedule, scheduledAt }: ScheduleRun, reason: string): Error {
  return fail('schedule.not-begun', { schedule, scheduledAt, reason });
}

function secondOf(at: Date): string {
  return at.toISOString().replace(/\.\d+Z$/, 'Z');
}
