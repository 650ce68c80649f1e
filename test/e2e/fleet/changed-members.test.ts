import { readFile, writeFile } from 'node:fs/promises';

import { expect, onTestFinished, test } from 'vitest';

import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from './fleet-environment.ts';
import { lostMachine } from './lost-machine.ts';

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
  { timeout: 600_000 },
  async () => {
    const environment = await FleetEnvironment.create({ machines: 3, ...lostMachine });
    onTestFinished(() => environment.close());
    await environment.run();
    await lostMachine.record(environment);
  },
);
