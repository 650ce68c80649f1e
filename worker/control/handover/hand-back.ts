/** Returns the schedules and the idle locks to the previous release's task queue (OPS-24). */
import { hostname } from 'node:os';

import type { Client } from '@temporalio/client';

import { packageVersion } from '../../../activities/package-version.ts';
import { fail } from '../../../core/errors.ts';
import { controlPoller, controlTaskQueue, previousTaskQueue } from '../../../core/ids.ts';
import { quiet } from '../../../core/log.ts';
import { schedulesOf } from '../move-schedules.ts';
import { Handover } from './hand-over.ts';
import { describeOpen, openRuns } from './open-runs.ts';
import { rankOf } from './successor.ts';

/**
 * Hands the schedules and the idle locks back. No run may be open, because the previous release
 * would not know what the run waits for.
 * @returns the names of the schedules
 * @throws `release.runs-open`
 */
export async function handBack(client: Client): Promise<string[]> {
  if (previousTaskQueue === controlTaskQueue) return schedulesOf(client);
  const from = [controlTaskQueue];
  const open: string[] = [];
  for (const { workflowId, type } of await openRuns(client, from)) {
    const isRun = type === 'migrateReplica' || rankOf(type) > 0;
    if (isRun && (await describeOpen(client, workflowId, from))) open.push(workflowId);
  }
  if (open.length > 0) throw fail('release.runs-open', { runs: open.toSorted().join(', ') });
  const ended = new AbortController();
  // Temporal lists this process among the control workers for a while.
  const identity = controlPoller(packageVersion(), { pid: process.pid, hostname: hostname() });
  const route = { client, identity, from, to: previousTaskQueue };
  const handover = new Handover(route, { log: quiet, signal: ended.signal });
  const polling = handover.poll();
  try {
    await handover.finish();
  } finally {
    ended.abort();
    await polling;
  }
  return schedulesOf(client);
}
