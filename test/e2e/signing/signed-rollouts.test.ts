/** Fleets, schedules and the rotation of keys, where orders are enforced. */
import { copyFile, rename } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { runCli } from '../../cli/run-cli.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from '../fleet/fleet-environment.ts';
import { configure, enforceSigning, signedCli } from './signing-fleet.ts';

const long = { timeout: timeLimits.journey };

describe.skipIf(missing('temporal'))('signed rollouts [OPS-8]', long, () => {
  let fleet: FleetEnvironment;
  const cli = (...args: string[]) => signedCli(fleet, ...args);
  const shareKeys = () =>
    copyFile(fleet.path('keys', 'trusted-keys'), fleet.path('m1-keys', 'trusted-keys'));
  const doctor = async () => {
    const args = ['doctor', '--host', 'm1', '--key-dir', fleet.path('keys')];
    return (await runCli(args, { env: fleet.env })).stdout.toString();
  };
  const untilRefused = (cluster: string, action: string) =>
    fleet.untilCluster(cluster, `a refusal to ${action}`, ({ members }) =>
      members.some(({ reason }) => reason?.includes(`refuses to ${action}`) === true),
    );

  beforeAll(async () => {
    fleet = await FleetEnvironment.create({
      machines: 1,
      clusters: ['a', 'b', 'c'],
      withOneLeft: ['b'],
      withPrograms: ['c'],
    });
    await enforceSigning(fleet);
    await fleet.run();
  });

  afterAll(() => fleet.close());

  test('a scheduled fleet moves wave by wave, and is finalized with a key that is new', async () => {
    const files = await fleet.files({ approval: 'per-wave', finalize: 'manual' });
    const when = ['--fleet', 'f', '--every', '365d', '--clusters', 'a', 'b'];
    await cli('schedule', 'create', 's', ...when, ...files);
    await cli('schedule', 'trigger', 's');
    await fleet.until('f', 'wave 2 waits', ({ waiting }) => waiting?.kind === 'wave-approval');
    await cli('fleet', 'approve', 'f');
    await fleet.until('f', 'all have soaked', ({ waiting }) => waiting?.kind === 'finalize');

    await cli('key', 'create', 'api-2', '--out', fleet.path('new-api'));
    await cli('key', 'enroll', 'm1', '--out', fleet.path('new-m1'));
    expect(await doctor()).toContain('problem keys that m1 takes orders from');
    await rename(fleet.path('new-api', 'signing.key'), fleet.path('keys', 'signing.key'));
    await rename(fleet.path('new-m1', 'signing.key'), fleet.path('m1-keys', 'signing.key'));
    const { keys }: { keys: { id: string }[] } = JSON.parse(await cli('key', 'list', '-o', 'json'));
    for (const { id } of keys.slice(0, 2)) await cli('key', 'revoke', id);
    await shareKeys();
    expect(await doctor()).toMatch(/ok +signed orders on m1.*\nok +key of m1.*\nok +keys that m1/);

    await fleet.clusters.finalize('a');
    await untilRefused('a', 'finalize');
    await fleet.untilCluster('a', 'all have refused', ({ members }) =>
      members.every(({ stage }) => stage === 'failed'),
    );
    await cli('cluster', 'resume', 'a');
    await fleet.until('f', 'both soak', ({ counts }) => counts.soaking === 2);
    await cli('fleet', 'finalize', 'f', '--yes');
    expect(await fleet.outcome('f')).toBe('finalized');
    expect(await fleet.primaries('b')).toEqual(fleet.targets('b'));
  });

  test('a fleet that began unsigned continues once its start is repeated with a key', async () => {
    const enforce = async (isOn: boolean) => {
      const signing = { keyDir: fleet.path('m1-keys'), enforce: isOn };
      await fleet.kill('m1');
      await configure(fleet.path('m1.json'), { signing });
      await fleet.run(['m1']);
    };
    await enforce(false);
    expect(await doctor()).toContain('warning signed orders on m1: not required');
    const files = await fleet.files({ approval: 'per-cluster', finalize: 'manual' });
    const start = ['fleet', 'start', 'g', '--id', 'r', '--clusters', 'c', ...files];
    await fleet.cli(...start);
    await fleet.untilCluster('c', 'approval', ({ waiting }) => waiting?.kind === 'approval');
    const hold = await fleet.holdStop('c');
    await fleet.clusters.approve('c');
    await hold.reached();
    await fleet.clusters.pause('c');
    const first = { cluster: 'c', member: 'n2' };
    await fleet.untilReplica(first, 'the pause', ({ paused }) => paused);
    await hold.release();
    await fleet.untilReplica(
      first,
      'it waits',
      ({ phase, waiting }) => phase !== 'stop' && waiting?.kind === 'paused',
    );
    await enforce(true);
    await fleet.clusters.resume('c');
    const { members } = await untilRefused('c', 'migrate');
    expect(members.map(({ stage }) => stage)).toContain('soaking');

    await cli(...start);
    await cli('cluster', 'approve', 'c');
    await cli('fleet', 'resume', 'g');
    await fleet.until('g', 'all have soaked', ({ waiting }) => waiting?.kind === 'finalize');
    await fleet.client.rollback('g', 'without a key');
    await fleet.until('g', 'it is refused', ({ counts }) => counts.failed === 1);
    await cli('fleet', 'rollback', 'g', '--reason', 'with a key');
    await cli('fleet', 'resume', 'g');
    expect(await fleet.outcome('g')).toBe('rolled-back');
    expect(await fleet.primaries('c')).toEqual(fleet.sources('c'));
  });
});
