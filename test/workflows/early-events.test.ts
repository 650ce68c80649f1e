/** A worker takes a query's task whose history ends with a signal, before the signal's own task. */
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { gunzipSync } from 'node:zlib';

import { NativeConnection, Worker } from '@temporalio/worker';
import { describe, expect, onTestFinished, test } from 'vitest';

import { markActivities } from '../../activities/control/mark-checkpoint.ts';
import { queryRun } from '../../client/temporal/run-query.ts';
import { replicaWorkflowId } from '../../core/ids.ts';
import { quiet } from '../../core/log.ts';
import { workflowBundle } from '../../worker/control/workflow-bundle.ts';
import { createWorker } from '../../worker/temporal/create-worker.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { installRuntime } from '../../worker/temporal/temporal-runtime.ts';
import type { LeaseStatus } from '../../workflows/messages.ts';
import { eventually } from '../e2e/support/eventually.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';
import { PollGate } from './poll-gate.ts';

/** The test delivers tasks by hand, which can exceed a client's usual timeout on a busy machine. */
const withinMs = 60_000;

const workflowTaskTimeout = '5s';

/** A lock marks its checkpoint by a local activity. */
const marking = { activities: markActivities, enableNonLocalActivities: false };

/** The lock of a group, which notes the workflow's time when it is granted. */
async function idleLock(bundle: { readonly code: string }) {
  installRuntime(quiet);
  const target = await sharedTemporal();
  const { namespace } = target;
  const client = await connectClient(target);
  const service = client.workflowService;
  const gate = new PollGate(target.address);
  const connection = await NativeConnection.connect({ address: await gate.listen() });
  const taskQueue = randomUUID();
  const worker = await createWorker({
    connection,
    namespace,
    taskQueue,
    workflowBundle: bundle,
    ...marking,
  });
  const running = worker.run();
  const replica = { cluster: taskQueue, member: 'n1' };
  const workflowId = replicaWorkflowId(replica);
  const args = [{ group: 'kv' }];
  const handle = await client.workflow.start('groupLease', {
    workflowId,
    taskQueue,
    args,
    workflowTaskTimeout,
  });
  onTestFinished(async () => {
    gate.open();
    worker.shutdown();
    await running;
    await connection.close();
    gate.close();
    await client.connection.close();
  });
  const poll = () =>
    client.withDeadline(Date.now() + withinMs, () =>
      service.pollWorkflowTaskQueue({ namespace, taskQueue: { name: taskQueue } }),
    );
  await gate.deliver(await poll());
  // As after the restart of a worker.
  await service.resetStickyTaskQueue({ namespace, execution: { workflowId } });

  const request = { requestId: '1', holder: `${workflowId}/holder`, replica, standalone: true };
  /** The server would pick the query or the task at random, so the test fixes the order. */
  const overtakeQuery = async (meanwhile: () => Promise<unknown> = async () => {}) => {
    const task = await poll();
    await handle.signal('acquireLease', request);
    await meanwhile();
    task.history = await handle.fetchHistory();
    await gate.deliver(task);
    gate.open();
  };
  const status = () => queryRun<LeaseStatus>(client, { workflowId, name: 'leaseStatus', withinMs });
  /** The test takes the signal's task, as a worker that freezes would. */
  const loseTask = async () => void (await poll());
  const timeTaskOut = async () => {
    await loseTask();
    await eventually('the task has timed out', async () => {
      const { events } = await handle.fetchHistory();
      return events?.some((event) => event.workflowTaskTimedOutEventAttributes) === true;
    });
  };
  /** When the lock was granted, according to a replay. */
  const grantedMs = () =>
    eventually('the task of the signal', async () => {
      const events = (await handle.fetchHistory()).events ?? [];
      const completed = events.flatMap((event) => event.workflowTaskCompletedEventAttributes ?? []);
      const time = events[Number(completed[1]?.startedEventId) - 1]?.eventTime;
      return time && Number(time.seconds) * 1000 + Math.floor(Number(time.nanos) / 1e6);
    });
  return { target, replica, handle, overtakeQuery, status, loseTask, timeTaskOut, grantedMs };
}

describe.skipIf(missing('temporal'))('a query that brings a signal before its task', () => {
  test('a query that overtakes a signal’s task is retried, and the workflow sees the same time as a replay', async () => {
    const { overtakeQuery, status, grantedMs } = await idleLock(await workflowBundle());
    const [answer] = await Promise.all([status(), overtakeQuery()]);
    expect(answer.unanswered).toBeNull();
    expect(answer.status?.holders.map(({ sinceMs }) => sinceMs)).toEqual([await grantedMs()]);
  });

  test.each([
    ['has timed out', 'timeTaskOut'],
    ['is running, and times out later', 'loseTask'],
  ] as const)('a query ahead of a task that %s changes nothing', async (_, fault) => {
    const lock = await idleLock(await workflowBundle());
    const [answer] = await Promise.all([lock.status(), lock.overtakeQuery(lock[fault])]);
    expect(answer.unanswered).toBeNull();
    expect(answer.status?.holders.map(({ sinceMs }) => sinceMs)).toEqual([await lock.grantedMs()]);
  });

  test('a query that overtakes a signal’s task is answered even if the run is terminated meanwhile', async () => {
    const { handle, overtakeQuery, status } = await idleLock(await workflowBundle());
    const [answer] = await Promise.all([status(), overtakeQuery(() => handle.terminate())]);
    expect(answer.unanswered).toBeNull();
  });
});

test.skipIf(missing('temporal')).for([1, 2])(
  'a new worker answers a query for a run whose history ends with %i tasks without commands',
  async (tasks) => {
    installRuntime(quiet);
    const target = await sharedTemporal();
    const client = await connectClient(target);
    const connection = await NativeConnection.connect({ address: target.address });
    onTestFinished(() =>
      Promise.all([client.connection.close(), connection.close()]).then(() => {}),
    );
    const taskQueue = randomUUID();
    const options = {
      connection,
      namespace: target.namespace,
      taskQueue,
      workflowBundle: await workflowBundle(),
      ...marking,
    };
    const handle = await client.workflow.start('groupLease', {
      workflowId: taskQueue,
      taskQueue,
      args: [{ group: 'kv' }],
    });
    await (
      await createWorker(options)
    ).runUntil(async () => {
      await handle.query('leaseStatus');
      for (let task = 0; task < tasks; task += 1) {
        await handle.signal('unknown');
        await eventually('the history ends with a completed task', async () => {
          const { events } = await handle.fetchHistory();
          return Boolean(events?.at(-1)?.workflowTaskCompletedEventAttributes);
        });
      }
    });
    // The query is sent only once, as Temporal's own tools send it.
    const status = await (
      await createWorker(options)
    ).runUntil(handle.query<LeaseStatus>('leaseStatus'));
    expect(status.holders).toEqual([]);
  },
);

test('a history whose timestamps go backwards, as after a clock reset, still replays', async () => {
  installRuntime(quiet);
  const history: { events: { eventTime: unknown }[] } = JSON.parse(
    gunzipSync(await readFile('test/histories/plan-replica.json.gz')).toString('utf8'),
  );
  const events = history.events.map((event, i) => ({ ...event, eventTime: { seconds: 1e9 - i } }));
  const replayed = Worker.runReplayHistory({ workflowBundle: await workflowBundle() }, { events });
  await expect(replayed).resolves.toBeUndefined();
});
