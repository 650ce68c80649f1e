/** Lists the schedules, and moves one to the task queue of another generation. */
import { randomUUID } from 'node:crypto';

import { status } from '@grpc/grpc-js';
import type { Client } from '@temporalio/client';

import { scheduleId } from '../../core/ids.ts';
import { hasStatus } from '../temporal/grpc-status.ts';

/** An operator may change the schedule between the read and the write, but not every time. */
const attempts = 10;

const idPrefix = scheduleId('');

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
export async function moveSchedule(
  {
    client,
    from,
    to,
  }: { readonly client: Client; readonly from: readonly string[]; readonly to: string },
  schedule: string,
): Promise<number> {
  const { workflowService } = client.connection;
  const { namespace, identity } = client.options;
  const named = { namespace, scheduleId: scheduleId(schedule) };
  let missedBefore: number | undefined;
  for (let attempt = 0; attempt < attempts; attempt += 1) {
    try {
      const present = await workflowService.describeSchedule(named);
      const taskQueue = present.schedule?.action?.startWorkflow?.taskQueue;
      const missed = Number(present.info?.missedCatchupWindow ?? 0);
      if (present.schedule == null || !taskQueue || !from.includes(taskQueue.name ?? '')) {
        return missed - (missedBefore ?? missed);
      }
      missedBefore ??= missed;
      taskQueue.name = to;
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
