/** No agent runs, so a run lasts until the test abandons it, with a reason that tells it apart. */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';

import { InterceptingCall, type Interceptor } from '@grpc/grpc-js';
import { Client, Connection } from '@temporalio/client';
import { msToTs } from '@temporalio/common/time';
import proto from '@temporalio/proto';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';

import { describeWorkflow } from '../../activities/control/describe-workflow.ts';
import { createApiServer } from '../../api/api-server.ts';
import { SampledMigrations } from '../../api/events/sampled-migrations.ts';
import { fleetFailures } from '../../client/health/failed-run.ts';
import { openControlStore } from '../../control/store/control-store.ts';
import { controlTaskQueue, scheduledRolloutId, scheduleId } from '../../core/ids.ts';
import { scheduledRunWorkflowId } from '../../core/ids.ts';
import { HttpControlPlane, ScheduleClient } from '../../library/clients.ts';
import { proxyChannelArgs } from '../../worker/temporal/grpc-proxy.ts';
import { runCli, type CliResult } from '../cli/run-cli.ts';
import { FleetEnvironment } from '../e2e/fleet/fleet-environment.ts';
import { eventually } from '../e2e/support/eventually.ts';
import { freePort } from '../setup/free-ports.ts';
import { isExhaustive } from '../setup/sampling.ts';
import { missing } from '../setup/toolchain.ts';
import { FaultyProxy, type Fault } from './faulty-proxy.ts';

describe.skipIf(missing('temporal'))('a client', () => {
  let fleet: FleetEnvironment;
  let plane: HttpControlPlane;
  let sampled: SampledMigrations;
  let url = '';
  let close: () => Promise<unknown>;
  /** What the API has asked Temporal. */
  const calls: string[] = [];

  beforeAll(async () => {
    const clusters = ['a', 'b'];
    fleet = await FleetEnvironment.create({ machines: 1, clusters, withOneLeft: clusters });
    await fleet.run(['control']);
    const { TEMPORAL_ADDRESS: address = '', TEMPORAL_NAMESPACE: namespace = '' } = fleet.env;
    const counting: Interceptor = (options, next) => {
      calls.push(options.method_definition.path.replace(/.*\//, ''));
      return new InterceptingCall(next(options));
    };
    const channelArgs = proxyChannelArgs(address);
    const connection = await Connection.connect({ address, channelArgs, interceptors: [counting] });
    const store = await openControlStore({ controlDir: fleet.controlDir });
    const temporal = new Client({ connection, namespace });
    const { app } = await createApiServer({
      temporal,
      address,
      store,
      authentication: 'off',
      perMinute: 10_000,
    });
    // `app.listen` would also start the charts' sampling, whose calls come at any time.
    const port = await freePort();
    await once(app.server.listen(port, '127.0.0.1'), 'listening');
    url = `http://127.0.0.1:${port}`;
    sampled = new SampledMigrations(temporal);
    close = async () => {
      await app.close();
      app.server.close().closeAllConnections();
      await Promise.all([connection.close(), store.close()]);
    };
    plane = new HttpControlPlane({ url });
    const inventory = JSON.parse(await readFile(fleet.path('inventory.yaml'), 'utf8'));
    await plane.putInventory(inventory, { dryRun: false });
  });

  afterAll(() => close().then(() => fleet.close()));

  const policy = { target: 'sqlite://{path}-next' };
  const requestFor = (member: string) => ({
    replica: { cluster: 'kv', member },
    host: 'm1',
    source: 'local:///a',
    target: 'sqlite:///b',
  });
  const abandoned = (reason: string) => ({
    outcome: 'abandoned',
    reason: expect.stringContaining(reason),
  });
  const expectCode = (call: Promise<unknown>, code: string) =>
    expect(call).rejects.toMatchObject({ code });
  const createSchedule = (schedule: string, name: string, overlap: 'skip' | 'buffer-one') =>
    plane.schedules.create({
      schedule,
      fleet: name,
      overlap,
      policy,
      selection: { clusters: ['b'] },
      when: { cron: ['0 4 29 feb *'] },
    });
  const statesOf = async (schedule: string) =>
    (await plane.schedules.describe(schedule)).recent.map(({ state }) => state);

  test('stays with its migration, although the next began during an outage [OPS-15]', async () => {
    const proxy = await FaultyProxy.before(url);
    const { migrations } = new HttpControlPlane({ url: proxy.url, retryMs: 0 });
    const one = await migrations.start({ ...requestFor('n1'), migrationId: 'one' });
    const byName = migrations.result(one.replica);
    await expect.poll(() => proxy.seen.some(({ headers }) => headers['prefer'])).toBe(true);
    const watches = [migrations, fleet.migrations].map((client) => client.watch(one.replica));
    for (const watch of watches) await watch.next();
    const command = runCli(['resume', 'kv/n1', '--wait', '--api', proxy.url]);
    let ended: CliResult | undefined;
    void command.then((result) => (ended = result));
    await expect
      .poll(() => ended?.stderr ?? proxy.answered)
      .toContain('/v1/migrations/kv/n1/events?migrationId=one');
    const two = await proxy.outage(async () => {
      await plane.migrations.abandon(one, 'one');
      await plane.migrations.result(one);
      return plane.migrations.start({ ...requestFor('n1'), migrationId: 'two' });
    });
    proxy.faults.push(429, 429, 429);
    expect(await byName).toMatchObject(abandoned('one'));
    expect(await command).toMatchObject({ code: 10 });
    for (const watch of watches) {
      const seen = [];
      for await (const report of watch) seen.push(report);
      expect(seen.at(-1)).toMatchObject({ migrationId: 'one', status: abandoned('one') });
    }
    for (const client of [plane.migrations, fleet.migrations]) {
      expect(await client.result(one)).toMatchObject(abandoned('one'));
      await expectCode(client.abandon(one, 'late'), 'run.not-latest');
      await expectCode(client.result({ ...one, migrationId: 'none' }), 'run.not-found');
      expect(await client.pause(two.replica)).toMatchObject({ migrationId: 'two' });
    }
  });

  const foreign: readonly Fault[] = [
    [404, 'text/plain', '404 page not found'],
    [403, 'application/json', '{"code":"auth.refused","detail":"sign in"}'],
    [200, 'application/json', '{"result":"maintenance"}'],
    [204, 'text/plain', ''],
    [200, 'text/event-stream', 'data: wait\n\ndata: {}\n\n'],
  ];

  test.for(['result', 'watch'])(
    'outlasts responses that are not the API’s own: %s [OPS-15]',
    async (member) => {
      const proxy = await FaultyProxy.before(url);
      const { migrations } = new HttpControlPlane({ url: proxy.url, retryMs: 0 });
      const run = await plane.migrations.start(requestFor(member));
      const watched = async (): Promise<unknown> => {
        let last: unknown;
        for await (const { status } of migrations.watch(run)) last = status;
        return last;
      };
      // Only the first request gets through.
      proxy.faults.push(Promise.resolve(), ...foreign);
      const ended = member === 'watch' ? watched() : migrations.result(run);
      await expect.poll(() => proxy.answered).not.toEqual([]);
      if (member === 'watch') await proxy.outage(async () => {});
      const served = async (): Promise<void> => await expect.poll(() => proxy.faults).toEqual([]);
      await Promise.race([ended, served()]);
      await plane.migrations.abandon(run, 'one\u2028two');
      expect(await ended).toMatchObject(abandoned('one\u2028two'));
      const events = await fetch(`${url}/v1/migrations/kv/${member}/events`);
      expect(await events.text()).toContain('one\\u2028two');
    },
  );

  test('stays with its rollout of a cluster or a fleet [OPS-15]', async () => {
    const start = async (rolloutId: string) => ({
      ...(await plane.clusters.start({ cluster: 'a', rolloutId, policy })),
      ...(await plane.fleets.start({
        fleet: 'f',
        rolloutId,
        policy,
        selection: { clusters: ['b'] },
      })),
    });
    const one = await start('one');
    for (const client of [plane.clusters, plane.fleets]) {
      await client.abandon(one, 'one');
      await client.result(one);
    }
    await start('two');
    for (const client of [plane.clusters, plane.fleets, fleet.clusters, fleet.client]) {
      expect(await client.result(one)).toMatchObject(abandoned('one'));
      expect(await client.status(one)).toMatchObject({ rolloutId: 'one', run: 'completed' });
      await expectCode(client.finalize(one), 'run.not-latest');
    }
  });

  test('awaits the run that it has triggered, or learns that a quick pause dropped it [OPS-13]', async () => {
    const { schedules, fleets } = plane;
    await createSchedule('s', 's', 'buffer-one');
    const first = await schedules.start('s');
    await expect.poll(() => statesOf('s')).toEqual(['began']);
    const second = await schedules.start('s');
    const awaited = schedules.result(second);
    await fleets.abandon('s', 'first');
    await expect.poll(() => statesOf('s')).toEqual(['began', 'began']);
    const third = await schedules.start('s');
    await schedules.pause('s', '');
    await schedules.resume('s', '');
    const { rolloutId } = await fleets.abandon('s', 'second');
    expect(await awaited).toMatchObject({ ...abandoned('second'), rolloutId });
    for (const client of [schedules, new ScheduleClient({ client: fleet.temporal })]) {
      expect(await client.result(first)).toMatchObject(abandoned('first'));
      await expect(client.result(third)).rejects.toThrow('was paused');
      await expectCode(
        client.result({ ...first, scheduledAt: '2020-01-01T00:00:00.001Z' }),
        'schedule.not-begun',
      );
    }

    // As after Temporal's retention period.
    for (const { scheduledAt } of [first, third]) {
      const workflowId = `${scheduledRunWorkflowId('s')}-${scheduledAt.replace(/\.\d+/, '')}`;
      const { workflowService, options } = fleet.temporal;
      const request = { namespace: options.namespace, workflowExecution: { workflowId } };
      await workflowService.deleteWorkflowExecution(request);
      await eventually(
        'it is deleted',
        async () => (await describeWorkflow(fleet.temporal, workflowId)) === null,
      );
    }
    for (const client of [schedules, new ScheduleClient({ client: fleet.temporal })]) {
      expect(await client.result(first)).toMatchObject({
        ...abandoned('first'),
        counts: { total: 1 },
      });
      await expectCode(client.result(third), 'run.not-found');
    }
  });

  test.runIf(isExhaustive)('starts two runs for two triggers at once', async () => {
    const { schedules, fleets } = plane;
    await createSchedule('twice', 'twice', 'buffer-one');
    const runs = await Promise.all([schedules.start('twice'), schedules.start('twice')]);
    expect(runs.map(({ run }) => run).toSorted()).toEqual(['triggered', 'waiting']);
    for (const run of runs.toSorted((a, b) => a.scheduledAt.localeCompare(b.scheduledAt))) {
      const rolloutId = scheduledRolloutId(new Date(run.scheduledAt));
      await expect
        .poll(() => fleets.status('twice').catch(() => null))
        .toMatchObject({ rolloutId });
      await fleets.abandon('twice', rolloutId);
      expect(await schedules.result(run)).toMatchObject({ ...abandoned(rolloutId), rolloutId });
    }
  });

  test.runIf(isExhaustive)(
    'finds its run although its clock is ahead, and Temporal ignores its time',
    async () => {
      const { TEMPORAL_ADDRESS: address = '', TEMPORAL_NAMESPACE: namespace = '' } = fleet.env;
      // Temporal then uses its own time, as it always does up to 1.28.
      const withoutTime: Interceptor = (options, next) =>
        new InterceptingCall(next(options), {
          sendMessage: (message: Uint8Array, send) => {
            if (!options.method_definition.path.endsWith('/PatchSchedule')) return send(message);
            const { PatchScheduleRequest } = proto.temporal.api.workflowservice.v1;
            const request = PatchScheduleRequest.decode(message);
            delete request.patch?.triggerImmediately?.scheduledTime;
            return send(PatchScheduleRequest.encode(request).finish());
          },
        });
      const channelArgs = proxyChannelArgs(address);
      const connection = await Connection.connect({
        address,
        channelArgs,
        interceptors: [withoutTime],
      });
      onTestFinished(() => connection.close());
      const schedules = new ScheduleClient({ client: new Client({ connection, namespace }) });
      await createSchedule('ahead', 'ahead', 'skip');
      vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 600_000, shouldAdvanceTime: true });
      onTestFinished(() => void vi.useRealTimers());
      const result = schedules.result(await schedules.start('ahead'));
      const begun = async (): Promise<void> =>
        await expect.poll(() => statesOf('ahead')).toEqual(['began']);
      await Promise.race([result, begun()]);
      vi.useRealTimers();
      await plane.fleets.abandon('ahead', 'ahead');
      expect(await result).toMatchObject(abandoned('ahead'));
    },
  );

  test('finds that runs of schedules which are due together are skipped, or get different ids', async () => {
    const due = new Date(Math.floor(Date.now() / 1000) * 1000);
    const runDue = async (schedule: string, overlap: 'skip' | 'buffer-one', state: string) => {
      await createSchedule(schedule, 'shared', overlap);
      await fleet.temporal.workflowService.patchSchedule({
        namespace: fleet.temporal.options.namespace,
        scheduleId: scheduleId(schedule),
        patch: { triggerImmediately: { scheduledTime: msToTs(due.getTime() + 1) } },
      });
      await expect.poll(() => statesOf(schedule)).toEqual([state]);
    };
    await runDue('x', 'skip', 'began');
    await runDue('y', 'skip', 'skipped');
    if (isExhaustive) await runDue('z', 'buffer-one', 'waiting');
    await fleet.until('shared', 'it has begun', ({ counts }) => counts.total > 0);
    await plane.fleets.abandon('shared', 'x');
    await plane.fleets.result('shared');
    if (!isExhaustive) await runDue('z', 'buffer-one', 'began');
    const rolloutId = scheduledRolloutId(new Date(due.getTime() + 1000));
    await expect
      .poll(() => plane.schedules.describe('z'))
      .toMatchObject({ recent: [{ rolloutId, state: 'began' }] });
    await fleet.until(
      'shared',
      'it has begun',
      (now) => now.rolloutId === rolloutId && now.counts.total > 0,
    );
  });

  test('retries with the same key, but never repeats a request that could reach another run [OPS-15]', async () => {
    const proxy = await FaultyProxy.before(url);
    const { migrations, schedules } = new HttpControlPlane(proxy);
    const sentKeys = () =>
      proxy.seen.splice(0).flatMap(({ headers }) => headers['idempotency-key'] ?? []);
    proxy.faults.push(502, 'reset', 'lost', 'cut');
    const run = await migrations.start(requestFor('n2'));
    const keys = sentKeys();
    expect([run.fresh, keys.length, new Set(keys).size]).toEqual([true, 5, 1]);
    proxy.faults.push('lost');
    await migrations.pause(run);
    expect(sentKeys()).toHaveLength(2);
    for (const send of [
      () => migrations.resume(run.replica),
      () => migrations.resumeFromRecord(run.replica),
      () => schedules.start('s'),
    ]) {
      proxy.faults.push(502);
      await expectCode(send(), 'api.unreachable');
      expect(sentKeys()).toHaveLength(1);
    }
    const brief = new HttpControlPlane({ url: proxy.url, retryMs: 300 }).migrations;
    await proxy.outage(async () => {
      await expectCode(brief.result(run), 'api.unreachable');
      await expectCode(brief.watch(run).next(), 'api.unreachable');
    });
  });

  test.runIf(isExhaustive)('waits without a query, and its signal ends only the call', async () => {
    const proxy = await FaultyProxy.before(url);
    const { migrations, schedules } = new HttpControlPlane(proxy);
    const run = await migrations.start(requestFor('n3'));
    const ending = new AbortController();
    const { signal } = ending;
    calls.length = 0;
    proxy.faults.push(502);
    const waits: Promise<unknown>[] = [migrations, fleet.migrations].map((client) =>
      client.result(run, { signal }),
    );
    await expect.poll(() => calls).toContain('GetWorkflowExecutionHistory');
    proxy.faults.push(new Promise(() => {}));
    waits.push(schedules.list({ limit: 1, signal }));
    await expect.poll(() => proxy.faults).toEqual([]);
    ending.abort('enough');
    waits.push(migrations.abandon(run, 'unsent', { signal }));
    expect(await Promise.allSettled(waits)).toEqual(
      waits.map(() => ({ status: 'rejected', reason: 'enough' })),
    );
    const result = migrations.result(run);
    await fleet.migrations.abandon(run, 'n3');
    expect(await result).toMatchObject(abandoned('n3'));
    expect(calls).not.toContain('QueryWorkflow');
    const hostOf = async () => (await sampled.read(run.replica)).status?.input.host;
    await expect.poll(hostOf).toBe('m1');
    calls.length = 0;
    expect([await hostOf(), calls]).toEqual(['m1', ['DescribeWorkflowExecution']]);
    expect(await (await fetch(`${url}/metrics`)).text()).toMatch(/streams\S* 0$/m);
  });

  test.runIf(isExhaustive)(
    'lists the runs beside one that a payload codec has encoded, and replaces it',
    async () => {
      const encoded = {
        metadata: { encoding: Buffer.from('binary/encrypted') },
        data: Buffer.from('?'),
      };
      const codec = {
        encode: async (all: object[]) => all.map(() => encoded),
        decode: async (all: object[]) => all,
      };
      const {
        connection,
        options: { namespace },
      } = fleet.temporal;
      const foreign = new Client({
        connection,
        namespace,
        dataConverter: { payloadCodecs: [codec] },
      });
      const runs = [
        ['migrateReplica', 'replica/kv/coded', plane.migrations],
        ['migrateCluster', 'cluster/coded', plane.clusters],
        ['migrateFleet', 'fleet/coded', plane.fleets],
      ] as const;
      for (const [type, workflowId, client] of runs) {
        const memo = { migrationId: 'x', rolloutId: 'x' };
        await foreign.workflow.start(type, {
          workflowId,
          taskQueue: controlTaskQueue,
          args: [{}],
          memo,
        });
        await expect
          .poll(async () => JSON.stringify(await client.list({ limit: 100 })))
          .toContain('coded');
      }
      for (const path of ['v1/overview', 'v1/migrations/kv/coded', 'metrics'])
        expect(await fetch(`${url}/${path}`), path).toMatchObject({ status: 200 });
      expect((await fleetFailures(fleet.temporal)).silent).toContain('fleet/coded');
      await foreign.workflow.getHandle('replica/kv/coded').terminate();
      expect(await plane.migrations.start(requestFor('coded'))).toMatchObject({ fresh: true });
    },
  );
});
