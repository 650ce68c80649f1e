/** Which clusters differ between two inventories. */
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { DeclaredCluster, DeclaredInventory } from './inventory-file.ts';

/** Names of clusters. */
export interface InventoryChanges {
  readonly added: readonly string[];
  readonly removed: readonly string[];
  readonly changed: readonly string[];
}

export function inventoryChanges(
  before: DeclaredInventory | null,
  after: DeclaredInventory,
): InventoryChanges {
  const old = byName(before?.clusters ?? []);
  const young = byName(after.clusters);
  const names = [...young.keys()];
  return {
    added: names.filter((name) => !old.has(name)),
    removed: [...old.keys()].filter((name) => !young.has(name)),
    changed: names.filter((name) => old.has(name) && old.get(name) !== young.get(name)),
  };
}

function byName(clusters: readonly DeclaredCluster[]): Map<string, string> {
  return new Map(clusters.map((cluster) => [cluster.cluster, canonicalJson(cluster)]));
}
