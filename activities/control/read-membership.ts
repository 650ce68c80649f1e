/** Computes a cluster's membership in a signed fleet rollout, from the pinned configuration. */
import { ClusterTree } from '../../control/signing/membership.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import type { StoreActivities } from '../contract.ts';

/** More fleets than usually roll out at once. A tree takes some 1 kB for each cluster. */
const keptTrees = 8;

export function membershipReader(store: ControlStore): StoreActivities['readMembership'] {
  const trees = new Map<string, Promise<ClusterTree>>();
  return async ({ snapshot, cluster }) => {
    const tree = trees.get(snapshot) ?? readTree(store, snapshot);
    trees.set(snapshot, tree);
    const [oldest = snapshot] = trees.keys();
    if (trees.size > keptTrees) trees.delete(oldest);
    tree.catch(() => trees.delete(snapshot));
    return (await tree).membershipOf(cluster);
  };
}

async function readTree({ snapshots }: ControlStore, snapshot: string): Promise<ClusterTree> {
  const { policy, clusters: limit } = await snapshots.info(snapshot);
  const clusters = await snapshots.first({ snapshot, limit });
  return new ClusterTree(clusters.map((cluster) => ({ ...cluster, policy })));
}
