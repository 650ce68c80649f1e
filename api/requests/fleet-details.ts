/** Reads what the view of a fleet needs besides the status of its workflow. */
import type { ClusterClient } from '../../client/temporal/cluster-client.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import type { FleetDetails, PinnedCluster } from '../../core/view/fleet-view.ts';
import type { FleetStatus } from '../../workflows/messages.ts';

/** Clusters that are named whatever their state. More would make each event too large. */
const mostPinned = 200;

/** Clusters that are asked for their members. A watched fleet is read once a second. */
const mostAsked = 12;

export async function fleetDetails(
  { store, clusters }: { readonly store: ControlStore; readonly clusters: ClusterClient },
  status: FleetStatus | null,
): Promise<FleetDetails> {
  if (status === null) return {};
  // The members of a cluster that has moved as a whole are alike.
  const mixed = status.clusters
    .filter(({ stage, moved, total }) => stage !== 'soaking' || total === 0 || moved < total)
    .slice(0, mostAsked);
  const [pinned, answers] = await Promise.all([
    pinnedClusters(store, status),
    Promise.all(mixed.map(({ cluster }) => reportOf(clusters, cluster, status.rolloutId))),
  ]);
  return { pinned, reports: answers.flat() };
}

/** A cluster that does not answer is listed only if its workflow's task keeps failing. */
async function reportOf(
  clusters: ClusterClient,
  cluster: string,
  rolloutId: string,
): Promise<NonNullable<FleetDetails['reports']>> {
  const report = { cluster, run: 'running', migrations: [] };
  const own = await clusters.ownStatus(cluster);
  if (own !== null) return own.rollout.rolloutId === rolloutId ? [{ ...report, status: own }] : [];
  const unanswered = await clusters.whyStuck({ cluster, rolloutId });
  return unanswered === null ? [] : [{ ...report, status: null, unanswered }];
}

async function pinnedClusters(
  store: ControlStore,
  { fleet, rolloutId, snapshot }: FleetStatus,
): Promise<PinnedCluster[]> {
  const first = await store.snapshots.first({ snapshot, limit: mostPinned });
  const clusters = first.map(({ cluster }) => cluster);
  const results = await store.rollouts.results({ fleet, rolloutId, clusters });
  const byName = new Map(results.map((result) => [result.cluster, result]));
  return first.map((one) => ({ ...one, result: byName.get(one.cluster) ?? null }));
}
