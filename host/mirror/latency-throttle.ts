/**
 * Slows copies and proofs down while the appends of the replica are slower than they were without
 * them, and speeds them up again afterwards.
 *
 *     p99 of the appends now > multiple × p99 without bulk work: half the rate, at least the floor
 *     else: a quarter more, up to the caller's limit
 *
 * The floor is never below twice the replica's write rate, because a copy that is slower than its
 * source grows would never catch up.
 *
 * If the replica is being written, the work begins at four times the floor, because its effect on
 * the appends shows only once it runs.
 *
 * Appends that stay slow at the floor may have another cause, such as dual write, which has begun
 * since the usual p99 was measured. The work then pauses now and then to measure it again.
 */
import type { RateLimit } from '../../storage/image/rate-limit.ts';
import type { TransferOptions } from '../../storage/image/state-stream.ts';
import type { LatencyWindow } from '../../storage/replication/latency-window.ts';

export interface WatchedAppends {
  readonly latency: LatencyWindow;
  /** The total that the appends have written so far, in bytes. */
  readonly bytes: () => number;
}

export interface AppendGuardLimits {
  /** How many times its usual p99 an append may take. */
  readonly multiple: number;
  /** Never slower than this, in bytes per second. */
  readonly floorBytesPerSecond: number;
}

/** The lowest multiple of the replica's write rate that catches up with it. */
const catchingUp = 2;
/** How quickly the throttle reacts to a change in the appends. */
const tickMs = 250;
/** The window of appends that count as current or, before the work began, as usual. */
const nowMs = 2000;
const usualMs = 60_000;
/** The initial rate, as a multiple of the floor. */
const firstRate = 4;
/** Fewer samples say nothing about a p99. */
const fewest = 50;
/** After appends have been slow at the floor, the work runs this long before it pauses again. */
const restsEveryMs = 10_000;

/** Runs `work` at a rate that follows both the caller's limit and the replica's appends. */
export async function guardingAppends<Result>(
  appends: WatchedAppends,
  { limits, given }: { readonly limits: AppendGuardLimits | null; readonly given: TransferOptions },
  work: (options: TransferOptions) => Promise<Result>,
): Promise<Result> {
  if (limits === null) return work(given);
  const asked = given.rateLimit ?? { bytesPerSecond: null };
  const guard = new AppendGuard({ appends, limits, asked });
  const timer = setInterval(() => guard.tick(performance.now()), tickMs);
  try {
    return await work({
      ...given,
      rateLimit: guard.rateLimit,
      onProgress: (progress) => {
        guard.moved(progress.bytesDone);
        given.onProgress?.(progress);
      },
    });
  } finally {
    clearInterval(timer);
  }
}

export class AppendGuard {
  /** The limit that the work must follow. */
  readonly rateLimit: RateLimit;
  readonly #appends: WatchedAppends;
  readonly #limits: AppendGuardLimits;
  readonly #asked: RateLimit;
  /** p99 without bulk work; null while it is not known. */
  #usualMs: number | null = null;
  /** Since when the work has been paused to measure the usual p99. */
  #restsSince: number | null = null;
  #restedAt = -Infinity;
  #changedAt: number;
  /** Null while the appends require no throttling. */
  #rate: number | null = null;
  /** The floor when the rate was last lowered. It follows the writes. */
  #lastFloor = 0;
  #bytes = 0;
  #seen = { bytes: 0, at: 0 };
  #bytesPerSecond = 0;
  /** The bytes written as of each recent tick. */
  #written: { readonly bytes: number; readonly at: number }[];

  constructor(parts: {
    readonly appends: WatchedAppends;
    readonly limits: AppendGuardLimits;
    /** The caller's limit, which may change. */
    readonly asked: RateLimit;
    readonly now?: number;
  }) {
    const now = parts.now ?? performance.now();
    this.#appends = parts.appends;
    this.#limits = parts.limits;
    this.#asked = parts.asked;
    this.#changedAt = now;
    this.#seen.at = now;
    this.#written = [{ bytes: parts.appends.bytes(), at: now }];
    this.rateLimit = { bytesPerSecond: parts.asked.bytesPerSecond };
    const { count, p99Ms } = parts.appends.latency.summary(now - usualMs);
    if (count >= fewest) this.#knows(p99Ms);
    this.rateLimit.bytesPerSecond = this.#allowed();
  }

  #knows(p99Ms: number): void {
    if (this.#usualMs === null) this.#rate = this.#floor() * firstRate;
    this.#usualMs = p99Ms;
  }

  /** Bytes that the current piece of work has moved. */
  moved(bytes: number): void {
    this.#bytes = bytes;
  }

  /** @param now by the clock of `performance.now()` */
  tick(now: number): void {
    this.#measure(now);
    if (this.#usualMs === null || this.#restsSince !== null) this.#learn(now);
    else this.#follow(now, this.#usualMs);
    this.rateLimit.bytesPerSecond = this.#allowed();
  }

  #allowed(): number | null {
    if (this.#restsSince !== null) return 0;
    const asked = this.#asked.bytesPerSecond;
    if (asked === null || this.#rate === null) return asked ?? this.#rate;
    return Math.min(asked, this.#rate);
  }

  #measure(now: number): void {
    const { bytes, at } = this.#seen;
    // Another piece of work has restarted the count.
    const moved = this.#bytes < bytes ? this.#bytes : this.#bytes - bytes;
    if (now > at) this.#bytesPerSecond = (moved * 1000) / (now - at);
    this.#seen = { bytes: this.#bytes, at: now };
    const written = { bytes: this.#appends.bytes(), at: now };
    this.#written = [...this.#written.filter((past) => past.at >= now - nowMs), written];
  }

  #floor(): number {
    const [first, latest] = [this.#written[0], this.#written.at(-1)];
    const { floorBytesPerSecond } = this.#limits;
    if (first === undefined || latest === undefined || latest.at === first.at) {
      return floorBytesPerSecond;
    }
    const perSecond = ((latest.bytes - first.bytes) * 1000) / (latest.at - first.at);
    return Math.max(floorBytesPerSecond, perSecond * catchingUp);
  }

  /** The work pauses for a moment when the replica is written, to measure its appends. */
  #learn(now: number): void {
    if (this.#restsSince === null) {
      if (this.#appends.latency.summary(now - nowMs).count >= fewest) this.#restsSince = now;
      return;
    }
    const { count, p99Ms } = this.#appends.latency.summary(this.#restsSince);
    if (count >= fewest) this.#knows(p99Ms);
    if (count < fewest && now - this.#restsSince <= nowMs) return;
    this.#restsSince = null;
    this.#restedAt = this.#changedAt = now;
  }

  #follow(now: number, usual: number): void {
    const since = Math.max(this.#changedAt, now - nowMs);
    const { count, p99Ms } = this.#appends.latency.summary(since);
    if (count >= fewest && p99Ms > usual * this.#limits.multiple) {
      const rate = this.#rate ?? this.#bytesPerSecond;
      if (rate <= this.#lastFloor && now - this.#restedAt >= restsEveryMs) this.#restsSince = now;
      this.#lastFloor = this.#floor();
      this.#rate = Math.max(rate / 2, this.#lastFloor);
      this.#changedAt = now;
    } else if (this.#rate !== null) {
      const more = this.#rate * 1.25;
      // The work is slower than its limit, so the throttle no longer holds it back.
      this.#rate = this.#bytesPerSecond < this.#rate / 2 ? null : more;
      this.#changedAt = now;
    }
  }
}
