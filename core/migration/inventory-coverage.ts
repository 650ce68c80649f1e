/** Which clusters of one inventory a freeze covers (OPS-21). Pure. */
import { hasLabels, type Labels } from '../roles.ts';
import type { Freeze } from './freezes.ts';

/** The parts of a declared cluster that decide whether a freeze covers it. */
interface DeclaredCluster {
  readonly cluster: string;
  readonly labels: Labels;
  readonly members: readonly { readonly host: string; readonly process: string | null }[];
}

type Named = Pick<Freeze, 'cluster' | 'labels'>;

export class Coverage {
  readonly #labels: ReadonlyMap<string, Labels>;
  /** By cluster, the sets of clusters that stop together with one of its members. */
  readonly #processes = new Map<string, Set<string>[]>();

  constructor(inventory: readonly DeclaredCluster[]) {
    this.#labels = new Map(inventory.map(({ cluster, labels }) => [cluster, labels]));
    const byName = new Map<string, Set<string>>();
    for (const { cluster, members } of inventory) {
      const own = members.flatMap(({ host, process }) => {
        if (process === null) return [];
        const together = byName.get(`${host}/${process}`) ?? new Set<string>();
        byName.set(`${host}/${process}`, together.add(cluster));
        return together;
      });
      this.#processes.set(cluster, own);
    }
  }

  /** The declared clusters that the freeze names, without those that only share a process. */
  named(freeze: Named): string[] {
    return [...this.#labels.keys()].filter((cluster) => this.#names(freeze, cluster));
  }

  /** The cluster, and those that share a process with it. */
  readonly sharing = (cluster: string): string[] => [
    ...new Set([cluster, ...(this.#processes.get(cluster) ?? []).flatMap((one) => [...one])]),
  ];

  covers(freeze: Named, cluster: string): boolean {
    return this.sharing(cluster).some((other) => this.#names(freeze, other));
  }

  /** Returns a function that finds which of the names a freeze covers, for thousands of freezes. */
  positionsIn(names: readonly string[]): (freeze: Named) => readonly number[] {
    const positions = new Map(names.map((name, at) => [name, at]));
    const byLabels = new Map<string, number[]>();
    return (freeze) => {
      if (freeze.cluster !== null)
        return this.sharing(freeze.cluster).flatMap((name) => positions.get(name) ?? []);
      const key = JSON.stringify(freeze.labels);
      const found =
        byLabels.get(key) ?? names.flatMap((name, at) => (this.covers(freeze, name) ? at : []));
      byLabels.set(key, found);
      return found;
    };
  }

  #names({ cluster, labels }: Named, name: string): boolean {
    if (cluster !== null) return cluster === name;
    return labels === null || hasLabels(this.#labels.get(name) ?? {}, labels);
  }
}

/** The clusters that a new inventory takes out of a freeze. */
export interface Unfrozen {
  readonly freeze: Freeze;
  readonly clusters: readonly string[];
}

/**
 * Finds the clusters that a change of the inventory takes out of a freeze. A removed cluster counts
 * too, unless everything is frozen. A run in progress keeps such a cluster without its labels, and
 * the cluster may come back under another name.
 */
export function unfrozenBy(
  change: Record<'before' | 'after', readonly DeclaredCluster[]>,
  freezes: readonly Freeze[],
): Unfrozen[] {
  const names = change.before.map(({ cluster }) => cluster);
  const before = new Coverage(change.before).positionsIn(names);
  const after = new Coverage(change.after).positionsIn(names);
  const left = new Set(change.after.map(({ cluster }) => cluster));
  return freezes.flatMap((freeze) => {
    const isRemoved = freeze.cluster !== null && !left.has(freeze.cluster);
    const kept = new Set(isRemoved ? [] : after(freeze));
    const clusters = before(freeze).flatMap((at) => (kept.has(at) ? [] : (names[at] ?? [])));
    return clusters.length === 0 ? [] : { freeze, clusters };
  });
}
