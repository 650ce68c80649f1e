import { readFile, writeFile } from 'node:fs/promises';

import { expect, onTestFinished, test } from 'vitest';

import { isExhaustive } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from './fleet-environment.ts';
import { lostMachine, returningMachine } from './lost-machine.ts';

test.skipIf(missing('temporal'))(
  'a rollout whose group has another member continues with a corrected inventory [ROLL-3]',
  async () => {
    const environment = await FleetEnvironment.create({ machines: 1, clusters: ['kv'] });
    onTestFinished(() => environment.close());
    await environment.run();
    const file = environment.path('inventory.yaml');
    const whole = await readFile(file, 'utf8');
    const before = JSON.parse(whole, (key, value) => (key === 'n3' ? undefined : value));
    const start = async (policy: object = {}) => {
      const files = await environment.files({ finalize: 'manual', ...policy });
      return environment.cli('cluster', 'start', 'kv', ...files, '--id', 'r');
    };

    await writeFile(file, JSON.stringify(before));
    await start();
    const { waiting } = await environment.untilCluster(
      'kv',
      'it misses n3',
      (status) => status.waiting?.kind === 'health',
    );
    expect(waiting?.remedy).toContain('quorumshift cluster start kv --id r');

    await writeFile(file, whole);
    await expect(start({ soakSeconds: '1h' })).rejects.toThrow('rollout.conflict');
    expect(await start()).toContain('updated the members');
    await environment.cli('cluster', 'status', 'kv', '--until', 'finalize');
    expect(await environment.cli('cluster', 'status', 'kv')).toMatch(
      /3 of 3 members migrated.*^next +quorumshift cluster finalize kv$/ms,
    );
    expect(await environment.cli('cluster', 'finalize', 'kv', '--yes', '--wait')).toMatch(
      /outcome finalized\n$/,
    );
    expect(await environment.primaries('kv')).toEqual(environment.targets('kv'));
    expect(await start()).toContain('already started');

    // An ended run's outcome needs no worker.
    await environment.kill('control');
    const { status, outcome, unanswered } = await environment.clusters.status('kv');
    expect([status, outcome, unanswered?.kind]).toEqual([null, 'finalized', 'timed-out']);
  },
);

test.skipIf(missing('temporal'))(
  'the printed command gives up a member that has left its group, and keeps its copies [ROLL-9]',
  { timeout: timeLimits.journey },
  async () => {
    const environment = await FleetEnvironment.create({ machines: 3, ...lostMachine });
    onTestFinished(() => environment.close());
    await environment.run();
    await lostMachine.record(environment);
  },
);

test.skipIf(missing('temporal'))(
  'pending members continue although the inventory keeps a given-up member, as enroll does [ROLL-9]',
  async () => {
    const fleet = await FleetEnvironment.create({
      machines: 1,
      clusters: ['kv'],
      withOneLeft: ['kv'],
    });
    onTestFinished(() => fleet.close());
    await fleet.run();
    const file = fleet.path('inventory.yaml');
    const { clusters } = JSON.parse(await readFile(file, 'utf8')) as {
      clusters: { kv: { members: Record<'n1' | 'n2' | 'n3', { source: string }> } };
    };
    const { n1, n2, n3 } = clusters.kv.members;
    const old = { host: 'm1', source: `${n2.source}-old` };
    const start = async (members: object): Promise<void> => {
      await writeFile(file, JSON.stringify({ version: 1, clusters: { kv: { members } } }));
      await fleet.startCluster('kv', { finalize: 'per-cluster' });
    };
    await start({ n1, n2, old });
    await fleet.untilCluster('kv', 'it waits', ({ waiting }) => waiting !== null);
    await fleet.cli('cluster', 'skip', 'kv', 'old', '--departed');
    await fleet.untilCluster('kv', 'it misses n3', ({ waiting }) =>
      /n3 that is not in the inventory/.test(waiting?.reason ?? ''),
    );
    await start({ n1, n2, old, n3 });
    await fleet.untilCluster('kv', 'it has ended', ({ outcome }) => outcome === 'partly');
    expect(await fleet.primaries('kv')).toEqual(fleet.targets('kv'));
  },
);

test.skipIf(missing('temporal') || !isExhaustive)(
  'the printed commands get past a server that is off, returns or is rebuilt [ROLL-7] [ROLL-9] [OPS-14]',
  { timeout: timeLimits.journey },
  async () => {
    const environment = await FleetEnvironment.create({ machines: 3, ...returningMachine });
    onTestFinished(() => environment.close());
    await environment.run();
    await returningMachine.record(environment);
  },
);
