/**
 * Decides which clusters of a fleet may begin, from the waves, the sliding window, the machines'
 * slots and the failure budget. Pure, so that it can be tested alone. The workflow keeps the
 * counts.
 */

/** A count, or a percentage of all such as `10%`. */
export type Share = number | string;

/** The precision of percentages. Further decimals are ignored. */
const percentScale = 1_000_000;

/** Rounded up; at most all of them. */
export function shareOf(share: Share, total: number): number {
  if (typeof share === 'number') return Math.min(share, total);
  const scaled = Math.round(Number.parseFloat(share) * percentScale);
  return Math.min(total, Math.ceil((total * scaled) / (100 * percentScale)));
}

export interface PlannedWave {
  readonly name: string;
  /** Positions `[from, to)` of the fleet's order. */
  readonly from: number;
  readonly to: number;
}

/**
 * Each wave begins at least one cluster more than those before it; a wave that would begin none,
 * because all have begun, is omitted. Clusters beyond the last wave are not migrated.
 */
export function planWaves(
  waves: readonly { readonly name?: string; readonly clusters: Share }[],
  total: number,
): PlannedWave[] {
  const planned: PlannedWave[] = [];
  for (const [number, { name, clusters }] of waves.entries()) {
    const from = planned.at(-1)?.to ?? 0;
    const to = Math.min(total, Math.max(from + 1, shareOf(clusters, total)));
    if (to > from) planned.push({ name: name ?? `wave-${number + 1}`, from, to });
  }
  return planned;
}

export interface ConcurrencyLimits {
  /** The limit of clusters in progress on one machine, not counting those in their soak. */
  readonly perMachine: number;
  /** The limit of clusters in progress at once, not counting those in their soak. */
  readonly clusters: number;
  /** Clusters that soak at once; null is no limit. */
  readonly soaking: number | null;
}

/** A cluster in progress, which holds a slot, and the machines that it runs on. */
export interface SlotHolder {
  readonly hosts: readonly string[];
}

/** The slots of the machines and of the window that are currently taken. */
export class Slots {
  readonly #limits: ConcurrencyLimits;
  readonly #onMachine = new Map<string, number>();
  #underWay = 0;
  readonly #soaking: number;

  constructor(
    limits: ConcurrencyLimits,
    now: { readonly underWay: Iterable<SlotHolder>; readonly soaking: number },
  ) {
    this.#limits = limits;
    this.#soaking = now.soaking;
    for (const holder of now.underWay) this.take(holder);
  }

  /**
   * Every cluster that begins will soak, so clusters in progress also count against the soak limit.
   */
  fits({ hosts }: SlotHolder): boolean {
    const { perMachine, clusters, soaking } = this.#limits;
    if (this.#underWay >= clusters) return false;
    if (soaking !== null && this.#underWay + this.#soaking >= soaking) return false;
    return hosts.every((host) => (this.#onMachine.get(host) ?? 0) < perMachine);
  }

  take({ hosts }: SlotHolder): void {
    this.#underWay += 1;
    // A cluster with two members on one machine counts once there.
    for (const host of new Set(hosts)) {
      this.#onMachine.set(host, (this.#onMachine.get(host) ?? 0) + 1);
    }
  }
}

/**
 * The `candidates` that may begin now, in order. A cluster whose machine is busy is skipped, so
 * that it does not delay the others. The candidates are bounded, so it is not skipped forever.
 */
export function whoBegins<Candidate extends SlotHolder>(
  candidates: readonly Candidate[],
  slots: Slots,
): Candidate[] {
  return candidates.filter((candidate) => {
    const fits = slots.fits(candidate);
    if (fits) slots.take(candidate);
    return fits;
  });
}

/** Whether this many failures prevent another cluster from beginning. */
export function isBudgetSpent(budget: Share, failures: number, total: number): boolean {
  return failures > shareOf(budget, total);
}

/** Whether the first failed cluster spends the budget, whatever the size of the fleet. */
export function allowsNoFailure(policy: { readonly failureBudget: number | string }): boolean {
  return Number.parseFloat(String(policy.failureBudget)) === 0;
}

/** How many clusters a status names, so that a message stays below a few tens of kB. */
export const namedClusters = 100;
