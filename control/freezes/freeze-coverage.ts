/** Which clusters a freeze covers, judged by the inventory that is stored now (OPS-21). */
import {
  comingAfter,
  coversEverything,
  standingAt,
  type Freeze,
  type RunFreeze,
} from '../../core/migration/freezes.ts';
import type { ControlStore } from '../store/control-store.ts';
import { Coverage } from '../../core/migration/inventory-coverage.ts';

export type FreezeScope =
  /** A cluster, and those that its agents report as sharing a process with it. */
  | { readonly clusters: readonly string[] }
  /** A fleet's pinned configuration. */
  | { readonly snapshot: string }
  /** A fleet's pinned configuration, for a caller that knows only the rollout. */
  | { readonly fleet: string; readonly rolloutId: string };

type Reading = Pick<ControlStore, 'freezes' | 'inventories' | 'snapshots' | 'rollouts'>;

/** An answer names this many standing freezes, and as many coming ones. */
const mostShown = 10;

/**
 * For a fleet, an answer names up to this many freezes of each kind if they cover further clusters.
 */
const mostNamed = 20;

const pageClusters = 1000;

/** The standing and the coming freezes that cover any of the clusters, in that order. */
export async function freezesOf(store: Reading, scope: FreezeScope): Promise<RunFreeze[]> {
  // Read the time first, so that a freeze which ends meanwhile still counts.
  const nowMs = await store.freezes.now();
  const kindsOf = (open: Freeze[]): Freeze[][] => [
    standingAt(open, nowMs),
    comingAfter(open, nowMs),
  ];
  const shown = (open: Freeze[]): Freeze[] =>
    kindsOf(open).flatMap((all) => all.slice(0, mostShown));
  if ((await store.freezes.count({ ofEverything: false })) === 0)
    return shown((await store.freezes.open()).filter(coversEverything));
  const coverage = await coverageOf(store);
  const names = 'clusters' in scope ? scope.clusters : await pinnedNames(store, scope);
  const open = await store.freezes.open([...new Set(names.flatMap(coverage.sharing))]);
  const positionsOf = coverage.positionsIn(names);
  if ('clusters' in scope) return shown(open.filter((one) => positionsOf(one).length > 0));
  return kindsOf(open).flatMap((all) => withPositions(all, positionsOf, names.length));
}

/**
 * Assigns each cluster's position to the first freeze that covers the cluster, so that the answer
 * has a bounded size.
 */
function withPositions(
  freezes: readonly Freeze[],
  positionsOf: (freeze: Freeze) => readonly number[],
  clusters: number,
): RunFreeze[] {
  const covered = new Set<number>();
  const found: RunFreeze[] = [];
  for (const freeze of freezes) {
    const all = positionsOf(freeze);
    const positions = all.filter((at) => !covered.has(at));
    const isWhole = all.length === clusters;
    if (all.length === 0 || (found.length >= mostShown && positions.length === 0)) continue;
    for (const at of positions) covered.add(at);
    found.push(isWhole ? freeze : { ...freeze, positions });
  }
  // A freeze of the whole fleet comes last, if at all, and a schedule looks for it.
  const whole = found.slice(mostNamed).filter(({ positions }) => positions === undefined);
  const rest = found.slice(mostNamed, found.length - whole.length);
  return [...found.slice(0, mostNamed), ...(rest[0] ? [merged(rest[0], rest)] : []), ...whole];
}

/**
 * Merges freezes into a single freeze that lasts from their first start to their last end. The next
 * answer corrects this approximation.
 */
function merged(first: RunFreeze, all: readonly RunFreeze[]): RunFreeze {
  const fromMs = Math.min(...all.map((one) => one.fromMs ?? -Infinity));
  const untilMs = Math.max(...all.map((one) => one.untilMs ?? Infinity));
  return {
    ...first,
    id: 'more',
    more: all.length,
    fromMs: Number.isFinite(fromMs) ? fromMs : null,
    untilMs: Number.isFinite(untilMs) ? untilMs : null,
    positions: all.flatMap(({ positions = [] }) => positions),
  };
}

export async function pinnedNames(
  { snapshots, rollouts }: Reading,
  scope: Exclude<FreezeScope, { clusters: unknown }>,
): Promise<string[]> {
  const snapshot = 'snapshot' in scope ? scope.snapshot : await rollouts.pinned(scope);
  const names: string[] = [];
  if (snapshot === null) return names;
  for (let from: number | null = 0; from !== null;) {
    const page = await snapshots.page({ snapshot, from, limit: pageClusters });
    names.push(...page.clusters.map(({ cluster }) => cluster));
    from = page.next;
  }
  return names;
}

/**
 * Caches each store's coverage, because thousands of waiting clusters ask, and an inventory may
 * have megabytes.
 */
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
