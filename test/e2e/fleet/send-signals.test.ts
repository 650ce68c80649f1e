import { randomUUID } from 'node:crypto';

import type { Client } from '@temporalio/client';
import { defaultPayloadConverter } from '@temporalio/common';
import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { describe, expect, onTestFinished, test } from 'vitest';

import {
  createSignalActivities,
  type SignalToSend,
} from '../../../activities/control/send-signals.ts';
import { connectClient } from '../../../worker/temporal/temporal-connection.ts';
import { sharedTemporal } from '../../setup/shared-temporal.ts';
import { missing } from '../../setup/toolchain.ts';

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

  test('that cannot be sent are left open, and fail their attempt only if all are', async () => {
    const { client, attempt } = await controlWorker();
    const { workflowId } = await idleWorkflow(client);
    const unsendable = { ...orderFor('another'), args: [1n] };

    expect(await attempt([unsendable, orderFor(workflowId)])).toEqual([null, true]);
    await expect(attempt([unsendable])).rejects.toThrow(/payload/);
  });
});

/** Its activity; `client` looks at what that does. */
async function controlWorker() {
  const client = await connectClient(await sharedTemporal());
  onTestFinished(() => client.connection.close());
  const activities = createSignalActivities(client);
  const logger = new DefaultLogger('ERROR');
  const attempt = (signals: readonly SignalToSend[]) =>
    new MockActivityEnvironment({ startToCloseTimeoutMs: 200_000 }, { logger }).run(() =>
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
