/** Runs that have lost their workflows, where orders are enforced. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ScheduleClient } from '../../../client/temporal/schedule-client.ts';
import { openControlStore } from '../../../control/store/control-store.ts';
import { runCli } from '../../cli/run-cli.ts';
import { auditLines } from '../../setup/audit-lines.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from '../fleet/fleet-environment.ts';
import { eventually } from '../support/eventually.ts';
import { enforceSigning, signedCli } from './signing-fleet.ts';

const long = { timeout: timeLimits.journey };

describe.skipIf(missing('temporal'))('with signed orders [OPS-8]', long, () => {
  let fleet: FleetEnvironment;
  const cli = (...args: string[]) => signedCli(fleet, ...args);
  const untilSoaked = (name: string) =>
    fleet.until(name, 'it has soaked', ({ waiting }) => waiting?.kind === 'finalize');

  beforeAll(async () => {
    fleet = await FleetEnvironment.create({
      machines: 1,
      clusters: ['a', 'b', 'c'],
      withOneLeft: ['a'],
    });
    await enforceSigning(fleet);
    await fleet.run([...fleet.processes, 'api']);
  });

  afterAll(() => fleet.close());

  test('after a signed fleet rollout is abandoned, its cluster sends its own notifications, and another operator can continue it', async () => {
    const made = await fleet.cli('token', 'create', 'ann', '--role', 'admin', '-o', 'json');
    const { secret }: { secret: string } = JSON.parse(made);
    const env = { NO_COLOR: '1', QUORUMSHIFT_API: fleet.apiUrl, QUORUMSHIFT_API_TOKEN: secret };
    const api = async (...args: string[]) =>
      expect(await runCli(args, { env })).toMatchObject({ code: 0, stderr: '' });
    const files = await fleet.files({
      approval: 'per-cluster',
      finalize: 'manual',
      undoFailedStart: false,
    });
    const start = ['fleet', 'start', 'f', '--id', 'r', '--clusters', 'a', ...files];
    await api('inventory', 'put', fleet.path('inventory.yaml'));
    await api(...start);
    await fleet.untilNotified(/^cluster\/a waiting: .*approval/);
    await api('fleet', 'abandon', 'f', '--reason', 'a test');
    expect(await fleet.client.result('f')).toMatchObject({ outcome: 'abandoned' });
    const lines = await auditLines(fleet.controlDir, 'fleet/f');
    expect(lines).toContainEqual(expect.objectContaining({ action: 'fleet.abandon' }));

    await fleet.breakProbe('a');
    await api('cluster', 'approve', 'a');
    await fleet.untilNotified(/^cluster\/a failed: .*probe/);
    await fleet.mend('a');
    const refusal = await cli(...start).catch(String);
    await cli('fleet', 'resume', 'f', '--lift', /--lift (\w{8})/.exec(refusal)?.[1] ?? '');
    await fleet.until('f', 'it has found a', ({ counts }) => counts.failed === 1);
    await cli('fleet', 'resume', 'f');
    await untilSoaked('f');
    await fleet.breakProbe('a');
    await expect(cli('fleet', 'finalize', 'f', '--yes')).rejects.toThrow(
      /Cluster a has refused.*no member was finalized/s,
    );
    await fleet.mend('a');
    await cli('fleet', 'finalize', 'f', '--yes');
    expect(await fleet.outcome('f')).toBe('finalized');
    await fleet.untilNotified(/^fleet\/f ended: .*finalized/);
    const own = (await fleet.notices()).filter((one) => one.startsWith('cluster/a'));
    expect(own).toHaveLength(2);
    expect((await fleet.notices()).filter((one) => one.includes('has soaked'))).toHaveLength(1);
  });

  test('after Temporal’s database is lost, a signed scheduled run and a signed migration continue, and the schedule runs again', async () => {
    const schedules = new ScheduleClient({ client: fleet.temporal });
    const files = [...(await fleet.files({ finalize: 'manual' })), '--clusters', 'b'];
    await cli('schedule', 'create', 's', '--fleet', 'g', '--every', '365d', ...files);
    await cli('schedule', 'trigger', 's');
    const replica = { cluster: 'c', member: 'n2' };
    const sides = ['--source', fleet.sources('c')[1] ?? '', '--target', fleet.target('c', 'n2')];
    await cli('start', 'c/n2', '--host', 'm1', ...sides);
    const soaks = () => fleet.untilReplica(replica, 'it soaks', ({ phase }) => phase === 'soak');
    await soaks();
    const { rolloutId } = await untilSoaked('g');
    const store = await openControlStore(fleet);
    const { namespace } = fleet.temporal.options;
    await eventually('the copy', async () => (await store.schedules.list(namespace)).length > 0);
    await store.close();

    await fleet.killAll();
    await fleet.restartServer({ emptied: true });
    await fleet.run();
    const { stdout } = await runCli(['orphans', '--host', 'm1', '--resume'], { env: fleet.env });
    expect(stdout.toString()).toMatch(
      new RegExp(`fleet g +${rolloutId} +lost +resumed\n.*c/n2 .*resumed`, 's'),
    );
    await soaks();
    await cli('finalize', 'c/n2', '--yes');
    expect(await fleet.migrations.result(replica)).toMatchObject({ outcome: 'finalized' });

    const start = ['fleet', 'start', 'g', '--id', rolloutId, ...files];
    await expect(fleet.cli(...start, 'c')).rejects.toThrow('rollout.conflict');
    await cli(...start);
    await untilSoaked('g');
    await cli('fleet', 'rollback', 'g', '--reason', 'a test');
    expect(await fleet.outcome('g')).toBe('rolled-back');

    await eventually('the schedule', () => schedules.describe('s').catch(() => null));
    await schedules.trigger('s');
    await fleet.until('g', 'the next run', (status) => status.rolloutId !== rolloutId);
    await untilSoaked('g');
    await cli('fleet', 'finalize', 'g', '--yes');
    expect(await fleet.outcome('g')).toBe('finalized');
    expect(await fleet.primaries('b')).toEqual(fleet.targets('b'));
  });
});
