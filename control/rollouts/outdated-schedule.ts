/** Compares the clusters that a schedule has pinned with those that it would select today. */
import { hasCode } from '../../core/errors.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { RolloutMember } from '../../schemas/cluster-rollout.ts';
import { reorderedNames } from '../inventory/inventory-changes.ts';
import type { DeclaredCluster, DeclaredInventory } from '../inventory/inventory-file.ts';
import { indexOf } from '../inventory/inventory-index.ts';
import type { ControlStore } from '../store/control-store.ts';
import { selectClusters, type Selection } from './rollout-input.ts';

interface Cluster {
  readonly cluster: string;
  readonly members: readonly Omit<RolloutMember, 'target'>[];
}

const shownNames = 5;

/**
 * Selects clusters again. It ignores names that the inventory no longer has, and may select
 * nothing.
 */
export function stillSelected(
  inventory: DeclaredInventory,
  selection: Selection,
): readonly DeclaredCluster[] {
  const known = indexOf(inventory).byName;
  const clusters = selection.clusters?.filter((name) => known.has(name));
  try {
    return selectClusters(inventory, { ...selection, ...(clusters && { clusters }) }).clusters;
  } catch (error) {
    if (hasCode(error, 'rollout.invalid')) return [];
    throw error;
  }
}

/**
 * Reads the clusters of a pinned configuration. Empty if the store does not have that
 * configuration.
 */
export function pinnedClusters(store: ControlStore, snapshot: string) {
  return store.snapshots.first({ snapshot, limit: 2 ** 31 - 1 });
}

/**
 * Describes how `to` differs from `from`, such as "adds a, b; removes c". Null if both lists have
 * the same clusters, order and members.
 */
export function clusterChanges(from: readonly Cluster[], to: readonly Cluster[]): string | null {
  const [before, after] = [membersByCluster(from), membersByCluster(to)];
  const names = [...after.keys()];
  const parts = Object.entries({
    adds: names.filter((name) => !before.has(name)),
    changes: names.filter((name) => before.has(name) && before.get(name) !== after.get(name)),
    removes: [...before.keys()].filter((name) => !after.has(name)),
    reorders: reorderedNames([...before.keys()], names),
  }).flatMap(([verb, all]) => {
    const more = all.length > shownNames ? ` and ${all.length - shownNames} more` : '';
    return all.length === 0 ? [] : `${verb} ${all.slice(0, shownNames).join(', ')}${more}`;
  });
  return parts.length === 0 ? null : parts.join('; ');
}

function membersByCluster(clusters: readonly Cluster[]): Map<string, string> {
  return new Map(
    clusters.map(({ cluster, members }) => [
      cluster,
      canonicalJson(members.map((it) => [it.member, it.host, it.agentId, it.raftId, it.source])),
    ]),
  );
}

/**
 * Explains why a schedule is outdated, in a sentence with the remedy. Null if the schedule is
 * current, is over, or was pinned from a file.
 * @param inventory by default the stored one
 */
export async function whyOutdated(
  store: ControlStore,
  report: {
    readonly schedule: string;
    readonly snapshot: string;
    readonly next: readonly string[];
    readonly paused: boolean;
    readonly followInventory?: boolean;
  },
  inventory?: DeclaredInventory,
): Promise<string | null> {
  const { schedule, snapshot, next, paused, followInventory = false } = report;
  if (next.length === 0 && !paused) return null;
  const present = inventory ?? (await store.inventories.current())?.inventory;
  const found = await store.schedules.declared(schedule);
  const declared = followInventory || found?.snapshot === snapshot ? found : null;
  if (present === undefined || declared?.isFromFile === true) return null;
  const pinned = await pinnedClusters(store, snapshot);
  const selection = declared?.selection ?? { clusters: pinned.map(({ cluster }) => cluster) };
  const selected = stillSelected(present, selection);
  const changes = clusterChanges(pinned, selected);
  if (changes === null || (selected.length === 0 && paused)) return null;
  const verb = selected.length === 0 ? 'delete' : 'update';
  return `It is outdated, because the stored inventory ${changes}. Run "quorumshift schedule ${verb} ${schedule}".`;
}
