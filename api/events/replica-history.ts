/**
 * The recent measurements of replicas, for charts. They are kept in this process's memory only.
 *
 * A measurement costs a short workflow, so a replica is measured only after somebody has asked for
 * it, a viewer or moving-replicas.ts: often at first, then more rarely, and not at all once the
 * last request is long ago.
 */
import type { ReplicaLatency } from '../../activities/contract.ts';
import { messageOf } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';

export interface Measurement {
  /** Null if no storage host serves the replica. */
  readonly latency: ReplicaLatency | null;
  /** Of the running copy or comparison; null if there is none. */
  readonly copyBytesPerSecond: number | null;
}

export interface Sample extends Measurement {
  readonly atMs: number;
}

export interface HistoryLimits {
  /** Between two measurements, for `watchedMs` after a request. */
  readonly everyMs: number;
  readonly watchedMs: number;
  /** The same for the rest of `followedMs`. */
  readonly laterEveryMs: number;
  readonly followedMs: number;
  /** Replicas that are measured, and replicas whose samples are kept: those last asked for. */
  readonly measured: number;
  readonly kept: number;
  /** Of one replica. */
  readonly samples: number;
}

/** At most an hour of close samples for each replica, and about 15 MB in all. */
const usualLimits: HistoryLimits = {
  everyMs: 5_000,
  watchedMs: 60_000,
  laterEveryMs: 20_000,
  followedMs: 15 * 60_000,
  measured: 24,
  kept: 100,
  samples: 720,
};

interface Followed {
  readonly replica: ReplicaName;
  readonly samples: Sample[];
  /** Why the last measurement failed. */
  problem: string | null;
  askedMs: number;
  /** When the last measurement began; Infinity while it runs. */
  measuredMs: number;
}

export class ReplicaHistory {
  readonly #measure: (replica: ReplicaName) => Promise<Measurement>;
  readonly #limits: HistoryLimits;
  /** In the order of their last requests. */
  readonly #followed = new Map<string, Followed>();
  readonly #timer: NodeJS.Timeout;

  constructor(measure: (replica: ReplicaName) => Promise<Measurement>, limits = usualLimits) {
    this.#measure = measure;
    this.#limits = limits;
    this.#timer = setInterval(() => this.#measureDue(), limits.everyMs / 5).unref();
  }

  has(replica: ReplicaName): boolean {
    return this.#followed.has(replicaText(replica));
  }

  /** The oldest sample first. Starts or prolongs the measurements. */
  read(replica: ReplicaName): { samples: readonly Sample[]; problem: string | null } {
    const { samples, problem } = this.#follow(replica);
    return { samples: [...samples], problem };
  }

  /** Starts or prolongs the measurements. */
  follow(replica: ReplicaName): void {
    this.#follow(replica);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #follow(replica: ReplicaName): Followed {
    const name = replicaText(replica);
    const fresh = { replica, samples: [], problem: null, askedMs: 0, measuredMs: -Infinity };
    const followed = this.#followed.get(name) ?? fresh;
    followed.askedMs = performance.now();
    this.#followed.delete(name);
    this.#followed.set(name, followed);
    for (const old of [...this.#followed.keys()].slice(0, -this.#limits.kept)) {
      this.#followed.delete(old);
    }
    return followed;
  }

  #measureDue(): void {
    const { everyMs, watchedMs, laterEveryMs, followedMs, measured } = this.#limits;
    const nowMs = performance.now();
    for (const one of [...this.#followed.values()].slice(-measured)) {
      const unaskedMs = nowMs - one.askedMs;
      const isDue = nowMs - one.measuredMs >= (unaskedMs < watchedMs ? everyMs : laterEveryMs);
      if (isDue && unaskedMs < followedMs) void this.#sample(one);
    }
  }

  async #sample(one: Followed): Promise<void> {
    const beganMs = performance.now();
    one.measuredMs = Infinity;
    try {
      one.samples.push({ ...(await this.#measure(one.replica)), atMs: Date.now() });
      if (one.samples.length > this.#limits.samples) one.samples.shift();
      one.problem = null;
    } catch (error) {
      one.problem = messageOf(error);
    }
    one.measuredMs = beganMs;
  }
}
