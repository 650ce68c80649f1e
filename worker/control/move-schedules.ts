/**
 * Moves schedules that an earlier release created from that release's task queue to the current
 * one, so that their next run uses the current code. Runs in progress are not affected. Every
 * control worker does this at startup. It changes nothing if there is nothing left to do, or if
 * another worker is quicker.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';

import { status } from '@grpc/grpc-js';
import { Client, WorkflowNotFoundError, type WorkflowHandle } from '@temporalio/client';
import { defaultPayloadConverter, type Payload } from '@temporalio/common';
import type { NativeConnection } from '@temporalio/worker';

import { hasStatus } from '../temporal/grpc-status.ts';
import { messageOf } from '../../core/errors.ts';
import {
  controlTaskQueue,
  releasedTaskQueue,
  scheduleId,
  scheduleWatchWorkflowId,
} from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';

/** A server that has just come back needs a moment for its schedules. */
const retryMs = 30_000;

/** An operator may change the schedule between the read and the write, but not every time. */
const attempts = 10;

const idPrefix = scheduleId('');

/** Runs in the background until it is done. @returns a function that cancels it */
export function moveSchedules(options: {
  readonly connection: NativeConnection;
  readonly namespace: string;
  readonly log: Log;
}): () => void {
  const { connection, namespace, log } = options;
  const stopped = new AbortController();
  const { signal } = stopped;
  const move = async (): Promise<void> => {
    try {
      await moveAll(new Client({ connection, namespace }));
    } catch (error) {
      if (signal.aborted) return;
      const reason = messageOf(error);
      log(`schedules still run the code of an earlier release: ${reason}`, {}, 'warn');
      if (await delay(retryMs, true, { signal }).catch(() => false)) await move();
    }
  };
  void move();
  return () => stopped.abort();
}

async function moveAll(client: Client): Promise<void> {
  for (const schedule of await schedulesOf(client)) {
    // The old watcher ends first, or it could report the runs that the move counts again.
    const reported = await endWatcher(client, schedule);
    const countedAgain = await moveActions(client, schedule);
    if (reported === null) continue;
    await client.workflow.start('watchSchedule', {
      workflowId: scheduleWatchWorkflowId(schedule),
      taskQueue: controlTaskQueue,
      args: [{ schedule, told: reported + countedAgain }],
      workflowIdConflictPolicy: 'USE_EXISTING',
    });
  }
}

export async function schedulesOf(client: Client): Promise<string[]> {
  const names: string[] = [];
  try {
    // The SDK's list fails if it cannot decode the memo of any schedule in the namespace.
    const { namespace } = client.options;
    let nextPageToken: Uint8Array = new Uint8Array();
    do {
      const page = await client.workflowService.listSchedules({ namespace, nextPageToken });
      for (const { scheduleId: id } of page.schedules)
        if (id?.startsWith(idPrefix)) names.push(id.slice(idPrefix.length));
      ({ nextPageToken } = page);
    } while (nextPageToken.length > 0);
  } catch (error) {
    // The test server that skips time has no schedules.
    if (!hasStatus(error, status.UNIMPLEMENTED)) throw error;
  }
  return names;
}

/**
 * Writes the schedule back with another queue. Its pause, note and times are unchanged.
 * @returns how many missed runs the server then counts a second time: those since the last run
 */
async function moveActions(client: Client, schedule: string): Promise<number> {
  const { workflowService } = client.connection;
  const { namespace, identity } = client.options;
  const named = { namespace, scheduleId: scheduleId(schedule) };
  let missedBefore: number | undefined;
  for (let attempt = 0; attempt < attempts; attempt += 1) {
    try {
      const present = await workflowService.describeSchedule(named);
      const taskQueue = present.schedule?.action?.startWorkflow?.taskQueue;
      const missed = Number(present.info?.missedCatchupWindow ?? 0);
      if (present.schedule == null || taskQueue?.name !== releasedTaskQueue) {
        return missed - (missedBefore ?? missed);
      }
      missedBefore ??= missed;
      taskQueue.name = controlTaskQueue;
      // Some servers ignore a conflicting update and others refuse it, so read again in both cases.
      await workflowService.updateSchedule({
        ...named,
        schedule: present.schedule,
        conflictToken: present.conflictToken,
        identity,
        requestId: randomUUID(),
      });
    } catch (error) {
      if (hasStatus(error, status.NOT_FOUND)) return 0;
      if (!hasStatus(error, status.FAILED_PRECONDITION)) throw error;
    }
  }
  return 0;
}

/**
 * Ends the workflow that reports the schedule's missed runs. If this process dies before it has
 * started the new one, the next process does that.
 * @returns how many it has reported; null unless it is of an earlier release
 */
async function endWatcher(client: Client, schedule: string): Promise<number | null> {
  const workflowId = scheduleWatchWorkflowId(schedule);
  try {
    const { taskQueue, runId } = await client.workflow.getHandle(workflowId).describe();
    if (taskQueue !== releasedTaskQueue) return null;
    const run = client.workflow.getHandle(workflowId, runId);
    await terminate(run);
    return await reportedBy(run);
  } catch (error) {
    // The server has forgotten it, as it forgets everything that ended long ago.
    if (error instanceof WorkflowNotFoundError) return null;
    throw error;
  }
}

async function terminate(run: WorkflowHandle): Promise<void> {
  try {
    await run.terminate('it continues with the code of a newer release');
  } catch (error) {
    // It has ended already.
    if (!(error instanceof WorkflowNotFoundError)) throw error;
  }
}

/**
 * The missed runs that its history shows as reported: those that it saw before its last
 * notification.
 */
async function reportedBy(run: WorkflowHandle): Promise<number> {
  const { events } = await run.fetchHistory();
  const activities = new Map<string, string>();
  let reported = 0;
  let seen = 0;
  for (const event of events ?? []) {
    const started = event.workflowExecutionStartedEventAttributes;
    if (started != null) reported = countIn(started.input, 'told');
    const scheduled = event.activityTaskScheduledEventAttributes;
    if (scheduled != null)
      activities.set(String(event.eventId), scheduled.activityType?.name ?? '');
    const completed = event.activityTaskCompletedEventAttributes;
    const activity = activities.get(String(completed?.scheduledEventId));
    if (activity === 'describeSchedule') {
      seen = countIn(completed?.result, 'missed');
      reported = Math.min(reported, seen);
    }
    if (activity === 'notify') reported = seen;
  }
  return reported;
}

function countIn(
  given: { readonly payloads?: readonly Payload[] | null } | null | undefined,
  name: string,
): number {
  const [first] = given?.payloads ?? [];
  if (first === undefined) return 0;
  return defaultPayloadConverter.fromPayload<Record<string, number>>(first)[name] ?? 0;
}
