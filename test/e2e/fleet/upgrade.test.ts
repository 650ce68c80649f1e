/**
 * An upgrade while migrations are under way: what an earlier release began ends with its workflow
 * code, under the control worker and the agents of today, beside what begins today.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ClusterClient } from '../../../client/temporal/cluster-client.ts';
import { FleetClient } from '../../../client/temporal/fleet-client.ts';
import { MigrationClient } from '../../../client/temporal/migration-client.ts';
import { readInventory, readPolicy } from '../../../control/inventory/inventory-file.ts';
import { clusterRollouts } from '../../../control/rollouts/rollout-input.ts';
import {
  clusterWorkflowId,
  controlTaskQueue,
  fleetWorkflowId,
  groupLeaseWorkflowId,
  releasedTaskQueue,
  replicaWorkflowId,
} from '../../../core/ids.ts';
import type { ClusterRollout } from '../../../schemas/cluster-rollout.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import type { MigrationStatus } from '../../../workflows/messages.ts';
import { storeSnapshot } from '../../setup/stored-snapshot.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { earlierClient } from './earlier-client.ts';
import { FleetEnvironment } from './fleet-environment.ts';

const long = { timeout: timeLimits.journey };

describe.skipIf(missing('temporal'))('after an upgrade', () => {
  let environment: FleetEnvironment;
  /** Each release's client begins its runs with its own workflow code. */
  let migrations: Readonly<Record<Release, MigrationClient>>;

  beforeAll(async () => {
    const clusters = ['single', 'rollout', 'in-fleet', 'earlier', 'today'];
    environment = await FleetEnvironment.create({ machines: 3, clusters });
    migrations = {
      earlier: new MigrationClient({ client: earlierClient(environment.temporal) }),
      today: new MigrationClient({ client: environment.temporal }),
    };
    await environment.run();
  });

  afterAll(async () => environment.close());

  async function rolloutsOf(
    clusters: readonly string[],
    policy: Readonly<Record<string, unknown>>,
  ): Promise<ClusterRollout[]> {
    await environment.files(policy);
    const families = defaultFamilies();
    return clusterRollouts(families, {
      inventory: await readInventory(families, environment.path('inventory.yaml')),
      policy: await readPolicy(families, environment.path('policy.yaml')),
      selection: { clusters },
      name: { rolloutId: 'r', requestedBy: 'test' },
    });
  }

  /** Starts a member's migration with this release. Its cutover waits for approval. */
  async function startMember(release: Release, cluster: string, member: string): Promise<void> {
    const [rollout] = await rolloutsOf([cluster], {});
    const found = rollout?.members.find((one) => one.member === member);
    if (found?.target == null) throw new Error(`${cluster}/${member} has no target`);
    const { host, source, target } = found;
    const policy = { approval: 'manual', finalize: 'auto' } as const;
    await migrations[release].start({
      replica: { cluster, member },
      host,
      source,
      target,
      policy,
    });
  }

  const untilWaits = (cluster: string, member: string, kind: string): Promise<MigrationStatus> =>
    environment.untilReplica({ cluster, member }, `it waits: ${kind}`, ({ waiting }) => {
      return waiting?.kind === kind;
    });

  async function approve(cluster: string, member: string): Promise<void> {
    const { view } = await untilWaits(cluster, member, 'approval');
    const proof = view?.proof ?? { digest: '', generation: 0 };
    await migrations.today.approve({ cluster, member }, proof);
  }

  const queueOf = async (workflowId: string) =>
    (await environment.workflow(workflowId).describe()).taskQueue;

  test(
    'a migration, a cluster and a fleet that were under way end as they began',
    long,
    async () => {
      const { temporal, clusters, client: fleets } = environment;
      const single = { cluster: 'single', member: 'n1' };
      const earlier = { client: earlierClient(temporal), identity: 'test' };
      await startMember('earlier', 'single', 'n1');
      const [rollout] = await rolloutsOf(['rollout'], {
        approval: 'per-cluster',
        finalize: 'per-cluster',
      });
      if (rollout === undefined) throw new Error('the inventory has it');
      await new ClusterClient(earlier).start(rollout);
      const rollouts = await rolloutsOf(['in-fleet'], {
        approval: 'per-cluster',
        finalize: 'per-cluster',
      });
      await new FleetClient(earlier).start({
        fleet: 'fleet',
        rolloutId: 'r',
        snapshot: await storeSnapshot(environment.controlDir, rollouts),
        policy: rollouts[0]?.policy ?? {},
      });

      await untilWaits('single', 'n1', 'approval');
      await migrations.today.pause(single);
      for (const cluster of ['rollout', 'in-fleet']) {
        await environment.untilCluster(cluster, 'it waits', ({ waiting }) => {
          return waiting?.kind === 'approval';
        });
      }
      await fleets.pause('fleet');
      const killed = ['control', 'm1'];
      for (const name of killed) await environment.kill(name);
      await environment.run(killed);
      await untilWaits('single', 'n1', 'paused');
      await migrations.today.resume(single);
      await approve('single', 'n1');
      await clusters.approve('rollout');
      await fleets.resume('fleet');
      await clusters.approve('in-fleet');

      expect(await migrations.today.result(single)).toMatchObject({ outcome: 'finalized' });
      expect(await clusters.result('rollout')).toMatchObject({ outcome: 'finalized' });
      expect(await environment.outcome('fleet')).toBe('finalized');
      for (const cluster of ['rollout', 'in-fleet']) {
        expect(await environment.primaries(cluster)).toEqual(environment.targets(cluster));
      }
      for (const id of [
        replicaWorkflowId(single),
        clusterWorkflowId('rollout'),
        replicaWorkflowId({ cluster: 'rollout', member: 'n1' }),
        fleetWorkflowId('fleet'),
        clusterWorkflowId('in-fleet'),
      ]) {
        expect([id, await queueOf(id)]).toEqual([id, releasedTaskQueue]);
      }
    },
  );

  test.each([
    { holder: 'earlier', asker: 'today', queue: releasedTaskQueue },
    { holder: 'today', asker: 'earlier', queue: controlTaskQueue },
  ] as const)(
    'a group that a migration of $holder holds is kept from one of $asker until it is safe [I14]',
    long,
    async ({ holder, asker, queue }) => {
      await startMember(holder, holder, 'n1');
      await untilWaits(holder, 'n1', 'approval');
      await startMember(asker, holder, 'n2');
      await untilWaits(holder, 'n2', 'lease');
      expect(await queueOf(groupLeaseWorkflowId(holder))).toBe(queue);
      for (const member of ['n1', 'n2']) {
        await approve(holder, member);
        const ended = await migrations.today.result({ cluster: holder, member });
        expect(ended).toMatchObject({ outcome: 'finalized' });
      }
    },
  );
});

type Release = 'earlier' | 'today';
