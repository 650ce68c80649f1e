/** Reads what the view of a fleet needs besides the status of its workflow. */
import type { ClusterClient } from '../../client/temporal/cluster-client.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { clusterWorkflowId } from '../../core/ids.ts';
import { soaksAsWhole, type FleetDetails, type PinnedCluster } from '../../core/view/fleet-view.ts';
import type { FleetStatus } from '../../workflows/messages.ts';

/** How many clusters are named whatever their state. More would make each event too large. */
const mostPinned = 200;

/** How many clusters are asked for their members. A watched fleet is read once a second. */
const mostAsked = 12;

/** A silent cluster must not hold up the fleet's own status for long. */
const answerWithinMs = 3_000;

export async function fleetDetails(
  { store, clusters }: { readonly store: ControlStore; readonly clusters: ClusterClient },
  status: FleetStatus | null,
): Promise<FleetDetails> {
  if (status === null) return {};
  const mixed = status.clusters.filter((one) => !soaksAsWhole(one)).slice(0, mostAsked);
  const moved = status.clusters.filter((one) => !mixed.includes(one));
  const { rolloutId } = status;
  const [pinned, ...answers] = await Promise.all([
    pinnedClusters(store, status),
    ...mixed.map(({ cluster }) => reportOf(clusters, { cluster, rolloutId })),
    ...moved
      .slice(0, mostAsked - mixed.length)
      .map(({ cluster }) => ifStuck(clusters, { cluster, rolloutId })),
  ]);
  return { pinned, reports: answers.flat() };
}

type Run = { readonly cluster: string; readonly rolloutId: string };
type Reports = NonNullable<FleetDetails['reports']>;

/**
 * Reads the report that the cluster's own screen shows. Without that report, the view uses the
 * fleet's last report of the cluster.
 */
async function reportOf(clusters: ClusterClient, run: Run): Promise<Reports> {
  const signal = AbortSignal.timeout(answerWithinMs);
  const report = await clusters.status(run.cluster, { signal }).catch(() => null);
  if (report === null) return ifStuck(clusters, run);
  return report.rolloutId === run.rolloutId ? [report] : [];
}

/** Empty unless the task of the cluster's workflow keeps failing. */
async function ifStuck(clusters: ClusterClient, run: Run): Promise<Reports> {
  const unanswered = await clusters.whyStuck(run);
  const report = { cluster: run.cluster, run: 'running', status: null, migrations: [] };
  return unanswered === null ? [] : [{ ...report, unanswered }];
}

async function pinnedClusters(
  store: ControlStore,
  { fleet, rolloutId, snapshot }: FleetStatus,
): Promise<PinnedCluster[]> {
  const first = await store.snapshots.first({ snapshot, limit: mostPinned });
  const clusters = first.map(({ cluster }) => cluster);
  const results = await store.rollouts.results({ fleet, rolloutId, clusters });
  const totals = await store.reports.totalsOf({
    subjects: results.map(({ cluster }) => clusterWorkflowId(cluster)),
    id: rolloutId,
  });
  const byName = new Map(
    results.map((result) => {
      const own = totals.get(clusterWorkflowId(result.cluster));
      return [result.cluster, { ...result, ...(own && { totals: own }) }];
    }),
  );
  return first.map((one) => ({ ...one, result: byName.get(one.cluster) ?? null }));
}
