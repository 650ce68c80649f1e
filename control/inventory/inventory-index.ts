/** Looks clusters up in an inventory. Hundreds of schedules may select from thousands. */
import { hasLabels, type Labels } from '../../core/roles.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { DeclaredCluster, DeclaredInventory } from './inventory-file.ts';
import { MachinePlaces } from './overlapping-paths.ts';

class InventoryIndex {
  readonly byName: ReadonlyMap<string, DeclaredCluster>;
  readonly #clusters: readonly DeclaredCluster[];
  readonly #byLabel = new Map<string, DeclaredCluster[]>();
  readonly #sources = new Map<FamilyRegistry, MachinePlaces>();

  constructor(clusters: readonly DeclaredCluster[]) {
    this.#clusters = clusters;
    this.byName = new Map(clusters.map((one) => [one.cluster, one]));
    for (const cluster of clusters) {
      for (const label of labelKeys(cluster.labels)) {
        const known = this.#byLabel.get(label) ?? [];
        this.#byLabel.set(label, known);
        known.push(cluster);
      }
    }
  }

  /** In the inventory's order. */
  withLabels(labels: Labels): DeclaredCluster[] {
    const [fewest = this.#clusters] = labelKeys(labels)
      .map((label) => this.#byLabel.get(label) ?? [])
      .toSorted((a, b) => a.length - b.length);
    return fewest.filter((cluster) => hasLabels(cluster.labels, labels));
  }

  /** The locations of all sources, to which the caller may add its own locations. */
  places(families: FamilyRegistry): MachinePlaces {
    let sources = this.#sources.get(families);
    if (sources === undefined) {
      sources = new MachinePlaces(families);
      for (const { cluster, members } of this.#clusters) {
        for (const { member, host, source: uris } of members)
          sources.take({ host, uris, owner: `the source of ${cluster}/${member}` });
      }
      this.#sources.set(families, sources);
    }
    return new MachinePlaces(families, sources);
  }
}

function labelKeys(labels: Labels): string[] {
  return Object.entries(labels).map((label) => label.join('='));
}

const indexes = new WeakMap<object, InventoryIndex>();

export function indexOf({ clusters }: DeclaredInventory): InventoryIndex {
  const index = indexes.get(clusters) ?? new InventoryIndex(clusters);
  indexes.set(clusters, index);
  return index;
}
