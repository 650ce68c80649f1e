/** Orders a fleet to finalize, and looks whether one of its clusters refuses (CUT-19). */
import type { ControlPlane } from '../../client/control-plane.ts';
import type { FinalizeOptions } from '../../client/temporal/cluster-client.ts';
import type { Accepted, ClusterReport } from '../../workflows/messages.ts';
import { finalizePatienceMs, refusalAmong, requireNotRefused } from './machine-refusal.ts';
import { hasRefused } from './watched-fleet.ts';

/** @throws `request.refused` */
export async function finalizeFleet(
  { fleets, clusters }: ControlPlane,
  fleet: string,
  { only }: FinalizeOptions = {},
): Promise<Accepted> {
  const reports = async (rolloutId: string | null = null) =>
    (await fleets.status({ fleet, rolloutId })).status?.clusters ?? [];
  const before = await reports();
  const earlierMs = new Map<string, number | undefined>();
  for (const { cluster } of before.filter(hasRefused)) {
    const own = await clusters.status(cluster).catch(() => null);
    earlierMs.set(cluster, own?.status?.finalizeRefusal?.atMs);
  }
  const unconcerned = new Set(
    before
      .filter((one) => !isDue(one) || only?.includes(one.cluster) === false)
      .map(({ cluster }) => cluster),
  );

  const accepted = await fleets.finalize(fleet, { only });
  await requireNotRefused(async () => {
    const ordered = (await reports(accepted.rolloutId)).filter(
      ({ cluster }) => !unconcerned.has(cluster),
    );
    for (const { cluster } of ordered.filter((one) => hasRefused(one) || one.stage === 'failed')) {
      const { members = [], finalizeRefusal } = (await clusters.status(cluster)).status ?? {};
      const fresh = finalizeRefusal?.atMs === earlierMs.get(cluster) ? undefined : finalizeRefusal;
      const found = fresh ?? refusalAmong(members.map(({ report }) => report?.waiting));
      if (found === undefined) continue;
      const reason = `Cluster ${cluster} has refused, which does not stop the other clusters: ${found.reason}`;
      return { waits: [], isPending: false, refusal: { reason, remedy: found.remedy } };
    }
    return { waits: [], isPending: ordered.some(isDue) };
  }, finalizePatienceMs);
  return accepted;
}

/** It acts on the order now, and has not finished. */
function isDue({ stage, paused }: ClusterReport): boolean {
  return (stage === 'soaking' || stage === 'finalizing') && paused !== true;
}
