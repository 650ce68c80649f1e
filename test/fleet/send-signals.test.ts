import { randomUUID } from 'node:crypto';

import { Client, isGrpcServiceError } from '@temporalio/client';
import { defaultPayloadConverter } from '@temporalio/common';
import { MockActivityEnvironment } from '@temporalio/testing';
import { describe, expect, onTestFinished, test } from 'vitest';

import { createSignalActivities, type SignalToSend } from '../../activities/send-signals.ts';
import { controlTaskQueue, fleetWorkflowId } from '../../core/ids.ts';
import { quiet } from '../../core/log.ts';
import { connectClient } from '../../worker/temporal-connection.ts';
import { connectWorker } from '../../worker/worker-connection.ts';
import type { FleetStatus } from '../../workflows/messages.ts';
import { eventually } from '../e2e/eventually.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';
import { batchesOf, haveMoved, rollOut, until } from './small-fleet.ts';

describe.skipIf(missing('temporal'))('the signals of a fleet', () => {
  test('arrive once though their attempt is repeated, and name those that nobody took', async () => {
    const { client, attempt } = await controlWorker();
    const [running, ended] = [await idleWorkflow(client), await idleWorkflow(client)];
    await ended.terminate();
    const signals = [running.workflowId, ended.workflowId, 'nobody'].map(orderFor);

    expect(await attempt(signals)).toEqual([true, false, false]);
    expect(await attempt(signals)).toEqual([true, false, false]);

    const { events } = await running.fetchHistory();
    const taken = events?.flatMap((one) => one.workflowExecutionSignaledEventAttributes ?? []);
    const said = taken?.map(({ signalName, input }) => [
      signalName,
      input?.payloads?.map((payload) => defaultPayloadConverter.fromPayload(payload)),
    ]);
    expect(said).toEqual([['clusterOrder', [{ order: 'pause' }]]]);
  });

  test('fail an attempt that is out of time: no cluster is taken for gone', async () => {
    const { client, attempt } = await controlWorker(0);
    const { workflowId } = await idleWorkflow(client);

    await expect(attempt([orderFor(workflowId)])).rejects.toSatisfy(isGrpcServiceError);
  });

  test('go to all its clusters in one batch, also if the worker that took it has died', async () => {
    // So that every batch passes the task queue.
    const settings = { 'system.enableActivityEagerExecution': false };
    const fleet = await rollOut({ names: ['a', 'b'], doomed: [], settings }, haveMoved);
    const { client, temporal } = fleet;
    const worker = dyingWorker(temporal);

    await eventually('that worker has taken a batch', async () => {
      await client.stop('f', 'a drill');
      await until(fleet, arePaused);
      await client.resume('f');
      await until(fleet, goOn);
      return worker.hasTaken;
    });

    const batches = await batchesOf(temporal.workflow.getHandle(fleetWorkflowId('f')));
    expect(new Set(batches.map(String))).toEqual(new Set(['cluster/a,cluster/b']));
  });
});

const arePaused = ({ clusters }: FleetStatus) =>
  clusters.filter(({ waiting }) => waiting?.kind === 'paused').length === 2;
const goOn = ({ clusters }: FleetStatus) =>
  clusters.filter(({ waiting }) => waiting?.kind === 'finalize').length === 2;

/** Takes one activity of the control workers, and never answers. */
function dyingWorker({ connection, options }: Client): { readonly hasTaken: boolean } {
  const worker = { hasTaken: false };
  const request = { namespace: options.namespace, taskQueue: { name: controlTaskQueue } };
  const poll = async () => {
    while (!worker.hasTaken) {
      const { activityType } = await connection.withDeadline(Date.now() + 70_000, () =>
        connection.workflowService.pollActivityTaskQueue(request),
      );
      worker.hasTaken = activityType != null;
    }
  };
  // The server ends with the test.
  poll().catch(() => {});
  return worker;
}

/** Its activity, on a connection like its own; `client` looks at what that does. */
async function controlWorker(startToCloseTimeoutMs = 60_000) {
  const target = await sharedTemporal();
  const { namespace } = target;
  const client = await connectClient(target);
  const connection = await connectWorker(target, quiet);
  onTestFinished(async () => {
    await connection.close();
    await client.connection.close();
  });
  const activities = createSignalActivities(new Client({ connection, namespace }));
  const attempt = (signals: readonly SignalToSend[]) =>
    new MockActivityEnvironment({ startToCloseTimeoutMs }).run(() =>
      activities.sendSignals({ signals }),
    );
  return { client, attempt };
}

/** On a task queue without a worker: its history is what it was sent. */
function idleWorkflow(client: Client) {
  const options = { workflowId: randomUUID(), taskQueue: 'idle', workflowRunTimeout: 300_000 };
  return client.workflow.start('idle', options);
}

function orderFor(workflowId: string): SignalToSend {
  return { workflowId, name: 'clusterOrder', args: [{ order: 'pause' }], requestId: randomUUID() };
}
