import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ScheduleClient } from '../../../client/temporal/schedule-client.ts';
import { openControlStore } from '../../../control/store/control-store.ts';
import { scheduleId } from '../../../core/ids.ts';
import { runCli } from '../../cli/run-cli.ts';
import { auditLines } from '../../setup/audit-lines.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { FleetEnvironment } from './fleet-environment.ts';
import { isExhaustive } from '../../setup/sampling.ts';

const yearly = ['--cron', '0 4 29 feb *', '--time-zone', 'Europe/Berlin'];
const long = { timeout: timeLimits.journey };

describe.skipIf(missing('temporal'))('a control plane that has lost a database', () => {
  let environment: FleetEnvironment;
  let schedules: ScheduleClient;

  beforeAll(async () => {
    environment = await FleetEnvironment.create({
      machines: 1,
      clusters: ['a', 'b', 'c', 'd', 'before', 'after'],
      withOneLeft: ['a', 'b', 'c'],
    });
    schedules = new ScheduleClient({ client: environment.temporal });
    await environment.run();
  });

  afterAll(async () => environment.close());

  async function said(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await runCli(args, { env: environment.env });
    return `${code} ${stdout.toString('utf8')}${stderr}`;
  }

  async function restore(backup: string): Promise<void> {
    const { controlDir } = environment;
    for (const name of readdirSync(controlDir)) {
      if (name.startsWith('control.db')) rmSync(join(controlDir, name));
    }
    await environment.cli('restore', environment.path(backup));
  }

  const isMissing = ({ waiting }: { readonly waiting: { readonly reason: string } | null }) =>
    waiting?.reason.includes('Cannot read the pinned configuration') === true;

  test('a fleet that is newer than the backup says so, and is repaired', long, async () => {
    const { client, clusters } = environment;
    await environment.cli('backup', environment.path('early'));
    const policy = {
      approval: 'per-wave',
      concurrency: { perMachine: 1 },
      finalize: 'per-cluster',
      waves: [{ clusters: 1 }, { clusters: '100%' }],
    };
    const files = await environment.files(policy);
    const chosen = [...files, '--clusters', 'a', 'b', 'c'];
    await environment.cli('fleet', 'start', 'prod', ...chosen);
    await environment.cli('schedule', 'create', 'once', '--fleet', 'prod', ...chosen, ...yearly);
    await environment.until('prod', 'wave 2', ({ waiting }) => waiting?.kind === 'wave-approval');
    await environment.kill('control');
    await restore('early');
    await environment.run(['control']);
    await client.approve('prod');
    const { waiting } = await environment.until('prod', 'b is stuck', isMissing);
    expect(waiting?.remedy).toContain('fleet pin');
    expect((await clusters.status('b')).unanswered?.reason).toContain('fleet pin');

    await client.skip('prod', 'b');
    expect((await clusters.result('b')).outcome).toBe('abandoned');
    expect(await said('fleet', 'pin', 'prod', ...files)).toContain('they differ from those of');
    expect(await said('fleet', 'pin', 'prod', ...chosen)).toMatch(/^0 .*rollout .*schedule once/s);
    expect(await environment.outcome('prod')).toBe('partly');
    expect(await environment.primaries('c')).toEqual(environment.targets('c'));
  });

  test.runIf(isExhaustive)(
    'a fleet whose files are gone is abandoned, and a repeated start says so',
    long,
    async () => {
      const { client } = environment;
      const { status } = await client.status('prod');
      const start = { fleet: 'lost', rolloutId: 'r1', snapshot: 'f'.repeat(64) };
      const again = () => client.start({ ...start, policy: status?.policy ?? { target: '' } });
      await again();
      expect((await environment.until('lost', 'it is stuck', isMissing)).actions).toContain(
        'abandon',
      );
      await environment.cli('fleet', 'abandon', 'lost', '--reason', 'no files');
      expect(await client.result('lost')).toMatchObject({
        outcome: 'abandoned',
        reason: 'no files',
      });
      const lines = await auditLines(environment.controlDir, 'fleet/lost');
      expect(lines.map(({ action }) => action)).toEqual(['start', 'abandon', 'end']);
      expect(readFileSync(environment.path('notices'), 'utf8')).toMatch(/fleet\/lost.*fleet pin/);
      await expect(again()).rejects.toMatchObject({ code: 'run.abandoned' });
    },
  );

  test.each(['before', 'after'])(
    'a rollback since the backup stands if the rollout is terminated %s the restore [OPS-16]',
    long,
    async (when) => {
      const name = when;
      const files = await environment.files({ finalize: 'manual' });
      await environment.cli('fleet', 'start', name, ...files, '--clusters', name);
      await environment.until(name, 'its soak', ({ waiting }) => waiting?.kind === 'finalize');
      await environment.cli('backup', environment.path(name));
      await environment.cli('rollback', `${name}/n2`, '--reason', 'slow');
      const untilBack = () =>
        environment.untilCluster(name, 'n2 stays back', ({ members, waiting }) => {
          const isBack = members.some(({ stage }) => stage === 'rolled-back');
          return isBack && waiting?.remedy?.includes('--lift') === true;
        });
      await untilBack();
      const terminate = async () => {
        for (const kind of ['fleet', 'cluster'])
          await environment.workflow(`${kind}/${name}`).terminate();
      };
      await environment.kill('control');
      if (when === 'before') await terminate();
      await restore(name);
      await environment.run(['control']);
      if (when === 'after') await terminate();

      expect(await said('fleet', 'resume', name)).toMatch(/^[08] /);
      await untilBack();
      expect(await said('cluster', 'status', name)).toContain(`rolled ${name}/n2 back: slow`);
      expect((await environment.primaries(name))[1]).toBe(environment.sources(name)[1]);
      expect(await said('audit', 'list', '-o', 'json')).toContain('store.refill');
      await environment.cli('fleet', 'rollback', name);
      await environment.outcome(name);
    },
  );

  test(
    'after the loss of Temporal’s database, schedules are recreated and open migrations are resumed',
    long,
    async () => {
      const files = await environment.files({});
      for (const name of ['deleted', 'weekly']) {
        await environment.cli('schedule', 'create', name, '--fleet', 'prod', ...files, ...yearly);
      }
      const [source = '', target = ''] = [environment.sources('d')[0], environment.targets('d')[0]];
      const replica = { cluster: 'd', member: 'n1' };
      const standalone = { by: 'test', note: 'a test' };
      const given = { migrationId: 'm1', replica, host: 'm1', source, target, standalone };
      await environment.migrations.start({ ...given, policy: { finalize: 'manual' } });
      await environment.untilReplica(replica, 'it soaks', ({ phase }) => phase === 'soak');
      const store = await openControlStore(environment);
      const keeps = (names: string) => async () => {
        const kept = await store.schedules.list(environment.temporal.options.namespace);
        return kept.flatMap(({ name }) => (name === 'once' ? [] : name)).join() === names;
      };
      await eventually('all are copied', keeps('deleted,weekly'));
      await environment.cli('backup', environment.path('late'));
      await schedules.delete('deleted');
      await eventually('the deletion is copied', keeps('weekly'));
      await store.close();
      const actionOf = async () =>
        (await environment.temporal.schedule.getHandle(scheduleId('weekly')).describe()).action;
      const before = [await schedules.describe('weekly'), await actionOf()];
      expect(await said('orphans', '--host', 'm1')).toMatch(/^0 no migration/);

      const loseTemporal = async (meanwhile?: () => Promise<void>) => {
        await environment.killAll();
        await meanwhile?.();
        await environment.restartServer({ emptied: true });
        await environment.run();
        return eventually('it is back', () => schedules.describe('weekly').catch(() => null));
      };
      expect([await loseTemporal(), await actionOf()]).toEqual(before);
      await expect(schedules.describe('deleted')).rejects.toThrow('deleted');
      const inventory = ['--inventory', environment.path('inventory.yaml')];
      expect(await said('orphans', ...inventory)).toMatch(/^8 .*d\/n1 +m1 +m1 +soak +unknown/s);
      expect(await said('orphans', ...inventory, '--resume')).toMatch(/^0 .*resumed/s);
      await environment.untilReplica(replica, 'it soaks again', ({ phase }) => phase === 'soak');
      await expect
        .poll(() => said('audit', 'list', '-o', 'json'))
        .toContain('resumed from its record');

      await loseTemporal(() => restore('late'));
      expect(await schedules.describe('deleted')).toMatchObject({ paused: true });
    },
  );
});
