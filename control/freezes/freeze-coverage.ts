/** Which clusters a freeze covers, judged by the inventory that is stored now (OPS-21). */
import {
  comingAfter,
  coversEverything,
  standingAt,
  type Freeze,
  type RunFreeze,
} from '../../core/migration/freezes.ts';
import { hasLabels } from '../../core/roles.ts';
import type { DeclaredCluster } from '../inventory/inventory-file.ts';
import type { ControlStore } from '../store/control-store.ts';

export type FreezeScope =
  /** A cluster, and those that its agents report as sharing a process with it. */
  | { readonly clusters: readonly string[] }
  /** A fleet's pinned configuration. */
  | { readonly snapshot: string }
  /** The same, for a caller that knows only the rollout. */
  | { readonly fleet: string; readonly rolloutId: string };

type Reading = Pick<ControlStore, 'freezes' | 'inventories' | 'snapshots' | 'rollouts'>;

/** An answer has this many standing and coming freezes, and each that covers another cluster. */
const mostShown = 10;

const pageClusters = 1000;

/** The standing and the coming freezes that cover any of the clusters, in that order. */
export async function freezesOf(store: Reading, scope: FreezeScope): Promise<RunFreeze[]> {
  const open = await store.freezes.open();
  const nowMs = Date.now();
  const kinds = [standingAt(open, nowMs), comingAfter(open, nowMs)];
  if (open.every(coversEverything)) return kinds.flatMap((all) => all.slice(0, mostShown));
  const coverage = await coverageOf(store);
  if ('clusters' in scope) {
    const covers = (one: Freeze): boolean =>
      scope.clusters.some((cluster) => coverage.covers(one, cluster));
    return kinds.flatMap((all) => all.filter(covers).slice(0, mostShown));
  }
  const snapshot = 'snapshot' in scope ? scope.snapshot : await store.rollouts.pinned(scope);
  const names = snapshot === null ? [] : await pinnedNames(store, snapshot);
  return kinds.flatMap((all) => withPositions(all, names, coverage));
}

function withPositions(
  freezes: readonly Freeze[],
  names: readonly string[],
  coverage: Coverage,
): RunFreeze[] {
  const covered = new Set<number>();
  const found: RunFreeze[] = [];
  for (const freeze of freezes) {
    const positions = names.flatMap((name, at) => (coverage.covers(freeze, name) ? at : []));
    const isNeeded = found.length < mostShown || positions.some((at) => !covered.has(at));
    if (positions.length === 0 || !isNeeded) continue;
    for (const at of positions) covered.add(at);
    found.push(positions.length === names.length ? freeze : { ...freeze, positions });
  }
  return found;
}

async function pinnedNames({ snapshots }: Reading, snapshot: string): Promise<string[]> {
  const names: string[] = [];
  for (let from: number | null = 0; from !== null;) {
    const page = await snapshots.page({ snapshot, from, limit: pageClusters });
    names.push(...page.clusters.map(({ cluster }) => cluster));
    from = page.next;
  }
  return names;
}

type Named = Pick<Freeze, 'cluster' | 'labels'>;

export class Coverage {
  readonly #labels: ReadonlyMap<string, DeclaredCluster['labels']>;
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

  covers(freeze: Named, cluster: string): boolean {
    return (
      this.#names(freeze, cluster) ||
      (this.#processes.get(cluster) ?? []).some((together) =>
        [...together].some((other) => this.#names(freeze, other)),
      )
    );
  }

  #names({ cluster, labels }: Named, name: string): boolean {
    if (cluster !== null) return cluster === name;
    return labels === null || hasLabels(this.#labels.get(name) ?? {}, labels);
  }
}

/** Thousands of waiting clusters ask, and an inventory may have megabytes. */
const lastRead = new WeakMap<object, { readonly digest: string; readonly coverage: Coverage }>();

export async function coverageOf(store: Pick<ControlStore, 'inventories'>): Promise<Coverage> {
  const [newest] = await store.inventories.history({ limit: 1 });
  const known = lastRead.get(store);
  if (known !== undefined && known.digest === newest?.digest) return known.coverage;
  const stored = await store.inventories.current();
  const coverage = new Coverage(stored?.inventory.clusters ?? []);
  if (stored !== null) lastRead.set(store, { digest: stored.digest, coverage });
  return coverage;
}
