/** Rollouts whose members change, or whose requests are repeated, where orders are enforced. */
import { readFile, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from '../fleet/fleet-environment.ts';
import { enforceSigning, signedCli } from './signing-fleet.ts';
import { isExhaustive } from '../../setup/sampling.ts';

describe.skipIf(missing('temporal'))('where orders are enforced [OPS-8]', () => {
  let fleet: FleetEnvironment;
  const cli = (...args: string[]) => signedCli(fleet, ...args);
  const untilWaiting = (cluster: string, kind: string) =>
    fleet.untilCluster(cluster, kind, ({ waiting }) => waiting?.kind === kind);

  beforeAll(async () => {
    fleet = await FleetEnvironment.create({
      machines: 1,
      clusters: ['a', 'b', 'c', 'd', 'e'],
      withOneLeft: ['c', 'd', 'e'],
    });
    await enforceSigning(fleet);
    await fleet.run();
  });

  afterAll(() => fleet.close());

  /** Starts with an inventory that does not have n3 yet, and then corrects it. */
  async function startWithoutMember(cluster: string, start: string[], files: string[]) {
    const file = fleet.path('inventory.yaml');
    const whole = await readFile(file, 'utf8');
    const before = JSON.parse(whole, (key, value) => (key === 'n3' ? undefined : value));
    await writeFile(file, JSON.stringify(before));
    await cli(...start, '--id', 'r', ...files);
    await writeFile(file, whole);
    const { waiting } = await untilWaiting(cluster, 'health');
    expect(waiting?.remedy).toContain(`quorumshift cluster start ${cluster} --id r`);
    const said = await cli('cluster', 'start', cluster, '--id', 'r', ...files);
    expect(said).toContain('updated the members');
  }

  test('a cluster takes a new member, and a refused rollback is repeated with a key [ROLL-3]', async () => {
    const files = await fleet.files({ finalize: 'manual' });
    await startWithoutMember('a', ['cluster', 'start', 'a'], files);
    await untilWaiting('a', 'finalize');
    await fleet.clusters.rollback('a', { member: null, reason: 'without a key' });
    expect((await untilWaiting('a', 'failed')).waiting?.reason).toContain('refuses to roll back');
    await cli('cluster', 'rollback', 'a', '--reason', 'with a key');
    await cli('cluster', 'resume', 'a');
    expect((await fleet.clusters.result('a')).outcome).toBe('rolled-back');
    expect(await fleet.primaries('a')).toEqual(fleet.sources('a'));
  });

  test.runIf(isExhaustive)(
    'a member that joins a cluster of a fleet needs an approval, and is finalized by the fleet [ROLL-3]',
    async () => {
      const files = await fleet.files({ approval: 'per-wave', finalize: 'manual' });
      await startWithoutMember('b', ['fleet', 'start', 'f', '--clusters', 'b'], files);
      await untilWaiting('b', 'approval');
      // As the fleet does whenever the cluster has been silent for a while.
      const again = { order: 'approve', operationId: 'again', by: 'fleet/f', rolloutId: 'r' };
      await fleet.workflow('cluster/b').signal('clusterOrder', again);
      await fleet.untilNotified(/^cluster\/b waiting: .*approval/);
      expect((await fleet.clusters.status('b')).status?.actions).toContain('approve');

      await cli('cluster', 'approve', 'b');
      await fleet.until('f', 'it has soaked', ({ waiting }) => waiting?.kind === 'finalize');
      await cli('fleet', 'finalize', 'f', '--yes');
      expect(await fleet.outcome('f')).toBe('finalized');
      expect(await fleet.primaries('b')).toEqual(fleet.targets('b'));
    },
  );

  test('a refused approval of a wave is repeated with a key', async () => {
    const waves = [{ clusters: 1 }, { clusters: '100%' }];
    const files = await fleet.files({ approval: 'per-wave', finalize: 'per-cluster', waves });
    await cli('fleet', 'start', 'g', '--clusters', 'c', 'd', 'e', ...files);
    await fleet.until('g', 'wave 2 waits', ({ waiting }) => waiting?.kind === 'wave-approval');
    await fleet.client.approve('g');
    await fleet.until('g', 'it is refused', ({ waiting }) => waiting?.kind === 'budget');
    await cli('fleet', 'approve', 'g');
    await cli('fleet', 'resume', 'g');
    expect(await fleet.outcome('g')).toBe('finalized');
  });
});
