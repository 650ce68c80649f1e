/** A run sends its own notifications if it has no parent, or its parent no longer sends them. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from './fleet-environment.ts';

describe.skipIf(missing('temporal'))('the notification of a failure', () => {
  let fleet: FleetEnvironment;

  beforeAll(async () => {
    fleet = await FleetEnvironment.create({
      machines: 1,
      clusters: ['a', 'b', 'c', 'd', 'e'],
      withPrograms: ['d'],
    });
    await fleet.run();
  });

  afterAll(() => fleet.close());

  async function start(name: string, id: string, clusters: readonly string[]): Promise<void> {
    const files = await fleet.files({
      approval: 'per-cluster',
      undoFailedStart: false,
      waves: [{ clusters: '100%' }],
      concurrency: { perMachine: 2 },
    });
    await fleet.cli('fleet', 'start', name, '--id', id, ...files, '--clusters', ...clusters);
    for (const cluster of clusters) {
      await fleet.untilCluster(cluster, 'approval', ({ waiting }) => waiting?.kind === 'approval');
      await fleet.breakProbe(cluster);
    }
  }

  test('when a member fails in a cluster without a fleet, only the cluster sends a notification', async () => {
    await fleet.breakProbe('e');
    await fleet.startCluster('e', { undoFailedStart: false });
    await fleet.untilNotified(/^cluster\/e failed: .*probe/);
    expect(await fleet.notices()).toHaveLength(1);
  });

  test('a cluster notifies of its own failure once its fleet has skipped it or has begun another rollout', async () => {
    await start('f', 'r1', ['a', 'b']);
    await fleet.clusters.approve('a');
    await fleet.untilNotified(/^fleet\/f failed: .*The rollout of a has stopped/);
    await fleet.client.skip('f', 'a');
    await fleet.until('f', 'a is skipped', ({ counts }) => counts.skipped === 1);
    expect((await fleet.notices()).join('\n')).not.toMatch(/^cluster\/a failed/m);
    await fleet.clusters.resume('a');
    await fleet.untilNotified(/^cluster\/a failed: .*probe/);

    await fleet.client.abandon('f', 'a test');
    await fleet.client.result('f');
    await start('f', 'r2', ['c']);
    await fleet.clusters.approve('b');
    await fleet.untilNotified(/^cluster\/b failed: .*probe/);
  });

  test('a member notifies of its own failure once its rollout was terminated', async () => {
    const { replica, proof } = await fleet.leaveAtCutover('d');
    await fleet.breakProbe('d');
    await fleet.migrations.pause(replica);
    await fleet.untilReplica(replica, 'the pause', ({ waiting }) => waiting?.kind === 'paused');
    await fleet.migrations.resume(replica);
    await expect.poll(() => fleet.migrations.approve(replica, proof)).toBeDefined();
    await fleet.untilNotified(/^replica\/d\/n\d failed: .*probe/);
  });
});
