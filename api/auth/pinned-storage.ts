/**
 * Finds the storage that running rollouts have pinned on some machines. A machine's records have a
 * target only once that member's migration has begun.
 */
import pLimit from 'p-limit';

import { describeWorkflow } from '../../activities/control/describe-workflow.ts';
import { allOf, runPage } from '../../client/temporal/run-page.ts';
import type { DeclaredCluster } from '../../control/inventory/inventory-file.ts';
import { clusterWorkflowId, fleetWorkflowId } from '../../core/ids.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { ApiContext } from '../context.ts';
import { pinnedRollout, rolloutOfRun } from '../requests/rollout-of-run.ts';
import type { PinnedStorage } from './replica-footprint.ts';

type Context = Pick<ApiContext, 'temporal' | 'store'>;

const askedAtOnce = 16;
const mostFleets = 1000;

export async function pinnedOn(
  context: Context,
  hosts: readonly string[],
  inventory: readonly DeclaredCluster[],
): Promise<PinnedStorage[]> {
  if (hosts.length === 0) return [];
  const there = inventory.filter(({ members }) => members.some(({ host }) => hosts.includes(host)));
  const snapshots = await runningSnapshots(context);
  const found = await pLimit(askedAtOnce).map(there, async ({ cluster }) => {
    const run = await describeWorkflow(context.temporal, clusterWorkflowId(cluster));
    return Promise.all([
      run === null || run.closeTime !== undefined ? null : rolloutOfRun(context, run),
      ...snapshots.map((snapshot) => pinnedRollout(context, { snapshot, cluster })),
    ]);
  });
  return found.flat().flatMap((rollout) => (rollout === null ? [] : storageOf(rollout)));
}

/** A fleet has pinned its later waves too. */
async function runningSnapshots({ temporal }: Context): Promise<string[]> {
  const fleets = { type: 'migrateFleet', prefix: fleetWorkflowId(''), state: 'running' } as const;
  const runs = await allOf(mostFleets, (page) => runPage(temporal, { ...page, ...fleets }));
  return runs.flatMap(({ memo }) => memo('snapshot') ?? []);
}

function storageOf({ cluster, rolloutId, members }: ClusterRollout): PinnedStorage[] {
  return members.map(({ member, host, source, target }) => ({
    replica: { cluster, member },
    rolloutId,
    host,
    all: [source, target ?? source],
  }));
}
