/** One run that cannot be handed over yet delays only its own parents [OPS-24]. */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';

import { Client, Connection } from '@temporalio/client';
import { msToTs } from '@temporalio/common';
import proto from '@temporalio/proto';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { controlTaskQueue, previousTaskQueue } from '../../core/ids.ts';
import { Handover } from '../../worker/control/handover/hand-over.ts';
import { openRunOf, openRuns } from '../../worker/control/handover/open-runs.ts';
import type { TemporalServer } from '../../worker/dev/temporal-server.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { eventually } from '../e2e/support/eventually.ts';
import { startTestServer } from '../setup/test-server.ts';
import { missing } from '../setup/toolchain.ts';

/** The first event of a history that 0.16.0 has written. */
function recordedStart(name: string) {
  const text = gunzipSync(readFileSync(`test/histories/d4cdd9c/${name}.json.gz`)).toString();
  const { events } = proto.temporal.api.history.v1.History.fromObject(JSON.parse(text) as object);
  return events[0]?.workflowExecutionStartedEventAttributes ?? {};
}

test('the handover treats a fleet as the parent of a cluster that it adopted, and not of other clusters', () => {
  const runOf = (name: string, change: object = {}) => {
    const { workflowType, memo = null, parentWorkflowExecution } = recordedStart(`open-${name}`);
    const execution = { workflowId: name.replaceAll('-', '/') };
    const parentExecution = parentWorkflowExecution ?? null;
    return openRunOf({ execution, type: workflowType ?? null, memo, parentExecution, ...change });
  };
  const { fleet: _none, ...fields } = recordedStart('open-cluster-canary').memo?.fields ?? {};
  const { names } = runOf('fleet-stopped');
  expect(names).toContain(runOf('cluster-canary', { memo: { fields } }).parent);
  for (const other of ['cluster-soaking', 'cluster-scheduled'])
    expect(names).not.toContain(runOf(other).parent);
  expect(runOf('fleet-weekly').parent).toMatch(/^scheduled\/weekly-/);
});

describe.skipIf(missing('temporal'))('the handover', () => {
  let server: TemporalServer;
  let client: Client;

  beforeAll(async () => {
    server = await startTestServer();
    client = await connectClient(server);
  });

  afterAll(async () => {
    await client.connection.close();
    await server.kill();
  });

  /** Starts the run as 0.16.0 did, with the long task timeout of a run that keeps failing. */
  async function start(workflowId: string): Promise<void> {
    const recorded = recordedStart(`open-${workflowId.replaceAll('/', '-')}`);
    await client.workflowService.startWorkflowExecution({
      namespace: server.namespace,
      workflowId,
      requestId: workflowId,
      workflowType: recorded.workflowType ?? null,
      input: recorded.input ?? null,
      memo: recorded.memo ?? null,
      taskQueue: { name: previousTaskQueue },
      workflowTaskTimeout: msToTs(120_000),
    });
  }

  /** Runs the handover until the test ends. @returns the handover's log */
  function handOver(through: Client = client): string[] {
    const [lines, stopped] = [[] as string[], new AbortController()];
    const route = { client: through, identity: 'test', from: [previousTaskQueue] };
    const terms = { log: (line: string) => void lines.push(line), signal: stopped.signal };
    const handover = new Handover({ ...route, to: controlTaskQueue }, terms);
    const running = Promise.all([handover.poll(), handover.keepUp(() => {})]);
    onTestFinished(async () => {
      stopped.abort();
      await running;
    });
    return lines;
  }

  const queueOf = async (workflowId: string): Promise<string> =>
    (await client.workflow.getHandle(workflowId).describe()).taskQueue;
  const untilMoved = (workflowId: string) =>
    eventually(workflowId, async () => (await queueOf(workflowId)) === controlTaskQueue);

  async function startLarge(workflowId: string): Promise<void> {
    await start(workflowId);
    for (let count = 0; count < 4; count += 1)
      await client.workflow.getHandle(workflowId).signal('handOver', 'x'.repeat(1_200_000));
  }

  test('a migration whose task is taken delays only its own cluster’s and fleet’s handover', async () => {
    const { namespace } = server;
    const own = ['replica/canary/n2', 'cluster/canary', 'fleet/stopped'];
    const others = ['replica/scheduled/n2', 'cluster/scheduled', 'fleet/weekly', 'cluster/frozen'];
    await start('replica/canary/n2');
    const asked = { namespace, taskQueue: { name: previousTaskQueue } };
    const { taskToken } = await client.workflowService.pollWorkflowTaskQueue(asked);
    for (const workflowId of [...own.slice(1), ...others]) await start(workflowId);
    await expect.poll(() => openRuns(client, [previousTaskQueue])).toHaveLength(7);

    const lines = handOver();
    for (const workflowId of others) await untilMoved(workflowId);
    for (const workflowId of own) expect(await queueOf(workflowId)).toBe(previousTaskQueue);

    await client.workflowService.respondWorkflowTaskFailed({ namespace, taskToken });
    const moved = () => lines.map((line) => line.split(' ')[0]).slice(others.length);
    await expect.poll(moved).toEqual(own);
  });

  test('the handover moves a run whose history exceeds 4 MiB', async () => {
    await startLarge('replica/soaking/n2');
    handOver();
    await untilMoved('replica/soaking/n2');
  });

  test('when its polls fail, the handover logs the reason', async () => {
    await startLarge('replica/paused/n2');
    const channelArgs = { 'grpc.max_receive_message_length': 1_000_000 };
    const connection = await Connection.connect({
      address: server.address,
      channelArgs,
      interceptors: [],
    });
    onTestFinished(() => connection.close());
    const lines = handOver(new Client({ connection, namespace: server.namespace }));
    await expect.poll(() => lines.join()).toMatch(/not being handed over: .*RESOURCE_EXHAUSTED/);
  });
});
