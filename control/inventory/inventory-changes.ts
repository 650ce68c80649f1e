/** Which clusters differ between two inventories. */
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { DeclaredCluster, DeclaredInventory } from './inventory-file.ts';

/** Names of clusters. */
export interface InventoryChanges {
  readonly added: readonly string[];
  readonly removed: readonly string[];
  readonly changed: readonly string[];
  /** The clusters whose position has changed. Absent if the order is the same. */
  readonly reordered?: readonly string[];
}

export function inventoryChanges(
  before: DeclaredInventory | null,
  after: DeclaredInventory,
): InventoryChanges {
  const old = byName(before?.clusters ?? []);
  const young = byName(after.clusters);
  const names = [...young.keys()];
  const reordered = reorderedNames([...old.keys()], names);
  return {
    added: names.filter((name) => !old.has(name)),
    removed: [...old.keys()].filter((name) => !young.has(name)),
    changed: names.filter((name) => old.has(name) && old.get(name) !== young.get(name)),
    ...(reordered.length > 0 && { reordered }),
  };
}

/** The names that have another position among those in both lists, in their new order. */
export function reorderedNames(before: readonly string[], after: readonly string[]): string[] {
  const [old, young] = [new Set(before), new Set(after)];
  const kept = before.filter((name) => young.has(name));
  return after.filter((name) => old.has(name)).filter((name, at) => kept[at] !== name);
}

/** Returns the inventory with the named cluster replaced, or added at the end. Null removes it. */
export function withCluster(
  inventory: DeclaredInventory | null,
  name: string,
  cluster: DeclaredCluster | null,
): DeclaredInventory {
  const clusters = new Map(inventory?.clusters.map((one) => [one.cluster, one]));
  if (cluster === null) clusters.delete(name);
  else clusters.set(name, cluster);
  return { version: 1, clusters: [...clusters.values()] };
}

function byName(clusters: readonly DeclaredCluster[]): Map<string, string> {
  return new Map(clusters.map((cluster) => [cluster.cluster, canonicalJson(cluster)]));
}
