/**
 * Detects a mirror that is persistently slow, which is then detached to protect the replica
 * (DUAL-8). It compares the mirror with the primary, because a busy machine makes both slow.
 */
import type { LatencyWindow } from './latency-window.ts';

export interface SlowMirrorLimit {
  /** How much longer than the primary it may take for 99 of 100 appends. */
  readonly p99Ms: number;
  /** How long the mirror may exceed that limit. */
  readonly forMs: number;
}

/** Percentiles are computed this often at most. */
const lookEveryMs = 100;

export class SlowMirrorWatch {
  readonly #limit: SlowMirrorLimit;
  readonly #lag: LatencyWindow;
  #lookedAt = -Infinity;
  #slowSince: number | null = null;

  constructor(limit: SlowMirrorLimit, lag: LatencyWindow) {
    this.#limit = limit;
    this.#lag = lag;
  }

  /**
   * Why the mirror has to be detached, or null. Called after each append.
   * @param now by the clock of `performance.now()`
   */
  exceeded(now = performance.now()): string | null {
    if (now - this.#lookedAt < lookEveryMs) return null;
    this.#lookedAt = now;
    const { p99Ms, forMs } = this.#limit;
    // Use half of the period, so that a single slow append is forgotten before the whole period has
    // passed.
    const lag = this.#lag.summary(now - forMs / 2);
    if (lag.p99Ms <= p99Ms) this.#slowSince = null;
    else this.#slowSince ??= now;
    if (this.#slowSince === null || now - this.#slowSince < forMs) return null;
    const took = `p99 was ${lag.p99Ms.toFixed(0)} ms above the primary's over ${lag.count} appends`;
    return `it was too slow for ${forMs} ms: its ${took}, and the limit is ${p99Ms} ms`;
  }
}
