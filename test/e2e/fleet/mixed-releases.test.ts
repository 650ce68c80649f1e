/**
 * Machines are not upgraded together: control workers of today work with agents of an earlier
 * release, and the reverse. Both go on with what began before anything was upgraded.
 */
import { afterEach, describe, expect, test } from 'vitest';

import { clusterWorkflowId, controlTaskQueue, releasedTaskQueue } from '../../../core/ids.ts';
import { program } from '../../cli/run-cli.ts';
import { earlierRelease } from '../../setup/earlier-release.ts';
import { isLong } from '../../setup/long.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from './fleet-environment.ts';

/** The earlier release may have to be built first. */
const long = { timeout: timeLimits.longJourney };

const machines = ['m1', 'm2', 'm3'];

describe.skipIf(missing('temporal') || !isLong)('by QUORUMSHIFT_LONG=1: two releases', () => {
  let environment: FleetEnvironment | undefined;

  afterEach(async () => environment?.close());

  test.each(
    [
      'd4c7126',
      '0764423',
      'c10f6d8',
      '8c2715e',
      '3cb28c4',
      '30e71aa',
      'ed9a809',
      '6556c2c',
      'dda4e0a',
      'c980ecb',
      '952c719',
    ].flatMap((release) => [
      { release, old: 'agents', upgraded: ['control', 'cli'] },
      { release, old: 'a control worker', upgraded: machines },
    ]),
  )('$old of $release: a migration, a cluster and a fleet', long, async ({ release, upgraded }) => {
    const earlier = await earlierRelease(release);
    const today = new Set<string>();
    const clusters = ['single', 'under-way', 'fleet1', 'fleet2', 'later', 'back'];
    environment = await FleetEnvironment.create({
      machines: machines.length,
      clusters,
      sourceFamily: 'local',
      commandOf: (name) => (today.has(name) ? program : earlier),
    });
    const { client: fleets, clusters: rollouts, migrations } = environment;
    const single = { cluster: 'single', member: 'n1' };
    await environment.run();

    const [source = ''] = environment.sources('single');
    const at = ['--host', 'm1', '--source', source, '--target', environment.target('single', 'n1')];
    const policy = ['--approval', 'manual', '--finalize', 'auto'];
    await environment.cli('start', 'single/n1', ...at, ...policy);
    const finalize = 'per-cluster';
    await environment.startCluster('under-way', { approval: 'per-cluster', finalize });
    const waves = [{ clusters: 1 }, { clusters: '100%' }];
    const files = await environment.files({ waves, approval: 'per-wave', finalize });
    const inFleet = ['--clusters', 'fleet1', 'fleet2', '--id', 'r'];
    await environment.cli('fleet', 'start', 'fleet', ...files, ...inFleet);
    const { view } = await environment.untilReplica(single, 'it waits', ({ waiting }) => {
      return waiting?.kind === 'approval';
    });
    await environment.untilCluster('under-way', 'it waits', ({ waiting }) => {
      return waiting?.kind === 'approval';
    });

    for (const name of upgraded) {
      await environment.kill(name);
      today.add(name);
    }
    await environment.run(upgraded.filter((name) => name !== 'cli'));
    await migrations.approve(single, view?.proof ?? { digest: '', generation: 0 });
    await rollouts.approve('under-way');
    await environment.until('fleet', 'its second wave waits', ({ waiting }) => {
      return waiting?.kind === 'wave-approval';
    });
    await fleets.approve('fleet');
    await environment.startCluster('later', { finalize });
    await environment.startCluster('back');
    await environment.untilCluster('back', 'it soaks', ({ waiting }) => {
      return waiting?.kind === 'finalize';
    });
    await rollouts.rollback('back', { member: null, reason: 'test' });

    expect(await migrations.result(single)).toMatchObject({ outcome: 'finalized' });
    expect(await environment.outcome('fleet')).toBe('finalized');
    for (const cluster of ['under-way', 'later']) {
      expect(await rollouts.result(cluster)).toMatchObject({ outcome: 'finalized' });
    }
    expect(await rollouts.result('back')).toMatchObject({ outcome: 'rolled-back' });
    for (const cluster of ['under-way', 'fleet1', 'fleet2', 'later']) {
      expect(await environment.primaries(cluster)).toEqual(environment.targets(cluster));
    }
    const logs = environment.sources('back').map((uri) => `${uri}/log`);
    expect(await environment.primaries('back')).toEqual(logs);
    const { taskQueue } = await environment.workflow(clusterWorkflowId('later')).describe();
    const hasFirstQueue = release === 'd4c7126' && !today.has('control');
    expect(taskQueue).toBe(hasFirstQueue ? releasedTaskQueue : controlTaskQueue);
  });
});
