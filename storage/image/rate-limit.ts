/**
 * Slows bulk work down: to a limit that may change while the work runs, and to let other work of
 * the same process pass.
 */
import { setImmediate } from 'node:timers/promises';

/** Throttles a transfer. Its owner may change the rate while the work runs. */
export interface RateLimit {
  /** Bytes per second; null: no limit, 0: paused. */
  bytesPerSecond: number | null;
}

/** Longest sleep: how soon a changed limit or an abort is noticed. */
const maxSleepMs = 100;

/**
 * How much bulk work does at a time before it yields: about a millisecond of processor time. An
 * append waits that long at most, not for the whole queue of bulk work, and the waiting itself
 * costs little beside it.
 */
const giveWayEveryBytes = 512 * 1024;

/** Resolves when the work with higher priority is done. */
export type GiveWay = () => Promise<void>;

/** Unused allowance is kept for this long at most, so that a pause is not followed by a burst. */
const burstMs = 250;

/** Paces one piece of work by a {@link RateLimit}. */
export class Pacer {
  readonly #limit: RateLimit | undefined;
  readonly #signal: AbortSignal | undefined;
  readonly #giveWay: GiveWay | undefined;
  #sinceGivenWay = 0;
  #debtBytes = 0;
  #settledMs = performance.now();

  constructor(options: {
    limit?: RateLimit | undefined;
    signal?: AbortSignal | undefined;
    giveWay?: GiveWay | undefined;
  }) {
    this.#limit = options.limit;
    this.#signal = options.signal;
    this.#giveWay = options.giveWay;
  }

  /** Accounts for `bytes` just moved; resolves when more may follow. Rejects once aborted. */
  async moved(bytes: number): Promise<void> {
    this.#debtBytes += bytes;
    this.#signal?.throwIfAborted();
    await this.#letPass(bytes);
    for (let wait = this.#settle(); wait > 0; wait = this.#settle()) {
      await new Promise((resolve) => setTimeout(resolve, Math.min(wait, maxSleepMs)));
      this.#signal?.throwIfAborted();
    }
  }

  async #letPass(bytes: number): Promise<void> {
    if (this.#giveWay === undefined) return;
    this.#sinceGivenWay += bytes;
    if (this.#sinceGivenWay < giveWayEveryBytes) return;
    this.#sinceGivenWay = 0;
    await this.#giveWay();
    // The other work's response leaves the process at the end of this turn of the event loop.
    await setImmediate();
    this.#signal?.throwIfAborted();
  }

  /** Pays off what time has allowed; returns the milliseconds still owed. */
  #settle(): number {
    const now = performance.now();
    const rate = this.#limit?.bytesPerSecond ?? null;
    const elapsedMs = now - this.#settledMs;
    this.#settledMs = now;
    if (rate === null) {
      this.#debtBytes = 0;
      return 0;
    }
    const paid = this.#debtBytes - (rate * elapsedMs) / 1000;
    this.#debtBytes = Math.max(paid, (-rate * burstMs) / 1000);
    if (this.#debtBytes <= 0) return 0;
    return rate === 0 ? maxSleepMs : (this.#debtBytes / rate) * 1000;
  }
}
