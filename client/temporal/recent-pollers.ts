/** The workers that have recently asked the Temporal server for work. */
import type { Client } from '@temporalio/client';
import proto from '@temporalio/proto';

import {
  controlTaskQueue,
  earlierTaskQueues,
  storelessMark,
  storeTaskQueue,
} from '../../core/ids.ts';
import { isUnavailableCall } from '../../worker/temporal/grpc-status.ts';

/**
 * How recent a poll must be to count. A worker polls at least once a minute. A worker that is gone
 * stays listed for five minutes.
 */
const freshMs = 90_000;

const { DescribeTaskQueueMode, TaskQueueType } = proto.temporal.api.enums.v1;
const queueTypes = {
  workflow: TaskQueueType.TASK_QUEUE_TYPE_WORKFLOW,
  activity: TaskQueueType.TASK_QUEUE_TYPE_ACTIVITY,
} as const;

export interface PolledQueue {
  readonly name: string;
  readonly kind: keyof typeof queueTypes;
}

/**
 * Identities of the workers that take tasks of the queue, or did so a moment ago. The server lists
 * those of the queue's first partition, so it may omit some of many workers.
 * @param options.ofAllPartitions omits none, but the server caches that answer for a few seconds
 */
export async function recentPollers(
  { connection, options: { namespace } }: Client,
  { name, kind }: PolledQueue,
  { ofAllPartitions = false } = {},
): Promise<string[]> {
  const type = queueTypes[kind];
  const { pollers, versionsInfo } = await connection.workflowService.describeTaskQueue({
    namespace,
    taskQueue: { name },
    taskQueueType: type,
    ...(ofAllPartitions && {
      apiMode: DescribeTaskQueueMode.DESCRIBE_TASK_QUEUE_MODE_ENHANCED,
      taskQueueTypes: [type],
      reportPollers: true,
    }),
  });
  const unversioned = versionsInfo?.['']?.typesInfo?.[type]?.pollers;
  return (unversioned ?? pollers ?? [])
    .filter(({ lastAccessTime }) => {
      const ms = Number(lastAccessTime?.seconds ?? 0) * 1000;
      return Date.now() - ms < freshMs;
    })
    .map(({ identity }) => identity ?? '');
}

/** The control workers of every release, also those that get no work. */
export async function allControlWorkers(client: Client): Promise<string[]> {
  // Temporal has deprecated the complete list, so the usual one counts too.
  const seen = [controlTaskQueue, ...earlierTaskQueues].flatMap((name) => [
    recentPollers(client, { name, kind: 'workflow' }),
    recentPollers(client, { name, kind: 'workflow' }, { ofAllPartitions: true }).catch(() => []),
  ]);
  return [...new Set((await Promise.all(seen)).flat())];
}

/** Whether a control worker has been serving a control store. False if the server does not say. */
export function hasStore(client: Client): Promise<boolean> {
  return isPolled(client, { name: storeTaskQueue, kind: 'activity' });
}

/** Whether every control worker was started with `--no-store`. Silence never means that. */
export async function isStoreless(client: Client): Promise<boolean> {
  const workers = await knownPollers(client, { name: controlTaskQueue, kind: 'workflow' });
  const isDeclared = workers.length > 0 && workers.every((one) => one.includes(storelessMark));
  return isDeclared && !(await hasStore(client));
}

export function hasControlWorker(client: Client): Promise<boolean> {
  return isPolled(client, { name: controlTaskQueue, kind: 'workflow' });
}

async function isPolled(client: Client, queue: PolledQueue): Promise<boolean> {
  return (await knownPollers(client, queue)).length > 0;
}

/** The recent pollers, or none if the server does not permit or implement that question. */
export async function knownPollers(client: Client, queue: PolledQueue): Promise<string[]> {
  try {
    return await recentPollers(client, queue);
  } catch (error) {
    if (isUnavailableCall(error)) return [];
    throw error;
  }
}
