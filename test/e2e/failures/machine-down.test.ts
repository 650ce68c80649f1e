import { Worker } from '@temporalio/worker';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { createControlActivities } from '../../../activities/create-activities.ts';
import { hostControlTaskQueue, replicaWorkflowId } from '../../../core/ids.ts';
import { quiet } from '../../../core/log.ts';
import { readAgentConfig } from '../../../worker/agent/agent-configuration.ts';
import { agentContext } from '../../../worker/agent/configured-agent.ts';
import type { TemporalServer } from '../../../worker/dev/temporal-server.ts';
import { connectWorker } from '../../../worker/temporal/worker-connection.ts';
import { memberOrderSignal } from '../../../workflows/messages.ts';
import { isLong } from '../../setup/long.ts';
import { startTestServer } from '../../setup/test-server.ts';
import { missing } from '../../setup/toolchain.ts';
import { MigratingReplica } from '../../soak/migrating-replica.ts';
import { eventually, MigrationEnvironment } from '../support/migration-environment.ts';

const hourSeconds = 3600;

describe.skipIf(missing('temporal'))(
  'a migration whose machine answers late, or not at all',
  () => {
    let server: TemporalServer;
    let environment: MigrationEnvironment;

    // Its own: a control worker is killed here, and no other may take over.
    beforeAll(async () => {
      server = await startTestServer();
      environment = await MigrationEnvironment.create(server);
      await Promise.all([environment.start('control'), environment.start('agent')]);
    });

    afterAll(async () => {
      await environment.close();
      await server.kill();
    });

    test('allows a preflight the time to read the log, and a hook the time to wait for the previous hook [OPS-7]', async () => {
      const replica = await MigratingReplica.create(environment, 'limits');
      await replica.end(await replica.begin(), 'finalized');
      const handle = environment.temporal.workflow.getHandle(replicaWorkflowId(replica.replica));
      const limits = new Map<string, number>();
      for (const { activityTaskScheduledEventAttributes: scheduled } of (
        await handle.fetchHistory()
      ).events ?? []) {
        const seconds = Number(scheduled?.startToCloseTimeout?.seconds ?? 0);
        limits.set(scheduled?.activityType?.name ?? '', seconds);
      }
      expect(limits.get('preflight')).toBe(24 * hourSeconds);
      for (const hook of ['stop', 'start', 'probe', 'repoint']) {
        expect(limits.get(hook)).toBeGreaterThan(2 * hourSeconds);
      }
    });

    test('does not cut over on an outdated health check, or after the window of its approval has ended', async () => {
      const { client, temporal } = environment;
      const replica = await MigratingReplica.create(environment, 'late');
      const running = await replica.begin({ approval: 'manual' });
      const untilAsking = () =>
        eventually('it waits for approval', async () => {
          const { status } = await client.status(replica.replica);
          return status?.waiting?.kind === 'approval' ? (status.view?.proof ?? null) : null;
        });
      const proof = await untilAsking();
      await environment.kill('agent');
      const handle = temporal.workflow.getHandle(replicaWorkflowId(replica.replica));
      const pending = async () => (await handle.describe()).raw.pendingActivities ?? [];
      const stale = { order: 'approveCutover', proof, checkedUntilMs: Date.now() } as const;
      await handle.signal(memberOrderSignal, { ...stale, by: 'test', operationId: 'stale' });
      expect((await client.status(replica.replica)).status?.waiting?.kind).toBe('approval');
      const notAfterMs = Date.now() + 10_000;
      // As its rollout says it.
      const order = { order: 'approveCutover', proof, notAfterMs } as const;
      await handle.signal(memberOrderSignal, { ...order, by: 'test', operationId: 'granted' });
      await eventually('the cutover is asked for', async () => (await pending()).length === 1);
      await eventually('the window has ended', async () => Date.now() >= notAfterMs);
      await environment.start('agent');
      await eventually('the cutover is refused', async () => (await pending()).length === 0);
      expect(await untilAsking()).toEqual(proof);
      const { source } = running.input;
      expect((await replica.store.read())?.primary.uris).toEqual(source);
      await client.approve(replica.replica, proof);
      await replica.end(running, 'finalized');
    });

    test('adds no history events while the machine stays down, and notices when it is back [OPS-1]', async () => {
      const { client, temporal } = environment;
      const replica = await MigratingReplica.create(environment, 'absent');
      await environment.kill('agent');
      const running = await replica.begin();
      const handle = temporal.workflow.getHandle(replicaWorkflowId(replica.replica));
      const untilWaiting = async (leastMs: number) =>
        eventually('a call lies in its queue', async () => {
          const { raw } = await handle.describe();
          const [call] = raw.pendingActivities ?? [];
          const sinceMs = Number(call?.scheduledTime?.seconds ?? Infinity) * 1000;
          if (call?.activityType?.name !== 'ping' || Date.now() - sinceMs < leastMs) return null;
          return Number(raw.workflowExecutionInfo?.historyLength);
        });
      await eventually('it waits for the machine', async () => {
        const { status } = await client.status(replica.replica);
        return status?.waiting?.kind === 'host-unreachable';
      });
      const events = await untilWaiting(10_000);
      expect(await untilWaiting(25_000)).toBe(events);
      await environment.start('agent');
      await replica.end(running, 'finalized');
    });

    test('obeys an order to finalize that arrived before it knew that the replica soaks [OPS-1]', async () => {
      const { client, temporal } = environment;
      const replica = await MigratingReplica.create(environment, 'early');
      const running = await replica.begin({ finalize: 'manual' });
      await replica.untilSoaking();
      await environment.kill('agent');
      const handle = temporal.workflow.getHandle(replicaWorkflowId(replica.replica));
      await handle.terminate('test');
      await client.start(running.input);
      // As its rollout says it.
      await handle.signal(memberOrderSignal, {
        order: 'complete',
        by: 'test',
        operationId: 'early',
      });
      expect((await client.status(replica.replica)).status?.view).toBe(null);
      await environment.start('agent');
      await replica.end(running, 'finalized');
    });

    // A machine that takes no work is noticed after a minute.
    test.runIf(isLong)(
      'waits for a machine that goes down just before the replica is taken over again [OPS-1]',
      async () => {
        const { client, temporal } = environment;
        const replica = await MigratingReplica.create(environment, 'away');
        const running = await replica.begin({ finalize: 'manual' });
        await replica.untilSoaking();
        await environment.kill('agent');
        await client.finalize(replica.replica);
        const handle = temporal.workflow.getHandle(replicaWorkflowId(replica.replica));
        const pending = async () => (await handle.describe()).raw.pendingActivities ?? [];
        await eventually('the step is asked for', async () => (await pending()).length === 1);
        await environment.kill('control');
        await raiseToken(replica);
        // The step is superseded; nobody is there yet to take that in.
        await environment.start('agent');
        await eventually('the step has failed', async () => (await pending()).length === 0);
        await environment.kill('agent');
        const steered = await controlQueueAlone();
        await environment.start('control');
        await eventually('the wait', async () => {
          const report = await client.status(replica.replica);
          expect(report.run).toBe('running');
          return report.status?.waiting?.kind === 'host-unreachable';
        });
        await steered();
        await environment.start('agent');
        await replica.end(running, 'finalized');
      },
    );

    /**
     * Starts a worker for only the machine's control queue, so that the machine reports its state
     * but takes no work. Returns a function that stops the worker.
     */
    async function controlQueueAlone(): Promise<() => Promise<void>> {
      const connection = await connectWorker(
        { address: environment.address, namespace: 'default' },
        quiet,
      );
      const context = await agentContext(await readAgentConfig(environment.configFile), quiet);
      const worker = await Worker.create({
        connection,
        taskQueue: hostControlTaskQueue(environment.host),
        activities: createControlActivities(context),
      });
      const ended = worker.run();
      return async () => {
        worker.shutdown();
        await ended;
        await connection.close();
      };
    }
  },
);

/** Raises the record's fencing token, as a forgotten attempt would. */
async function raiseToken({ store }: MigratingReplica): Promise<void> {
  await store.locked(async ({ record, write }) => {
    if (record === null) throw new Error('the replica has a record');
    const token = { ...record.token, step: record.token.step + 100 };
    await write({ next: { ...record, token }, audit: { event: 'test', by: 'test' } });
  });
}
