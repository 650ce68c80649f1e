/** Holds a replica's writers for a migration's work, and counts each such pause. */
import type { ManagedInstance } from '../managed-instance.ts';

/**
 * - `cut`: a copy or a validation notes the state that it will read.
 * - `join`: the mirror gets the last entries, and dual write begins.
 * - `check`: a side looks damaged, and is examined while nothing changes it.
 * - `cutover`: the sides exchange their roles.
 * - `detach`: dual write ends.
 */
export type PauseReason = 'cut' | 'join' | 'check' | 'cutover' | 'detach';

export interface PauseTotal {
  readonly reason: PauseReason;
  readonly count: number;
  readonly totalMs: number;
  readonly longestMs: number;
}

export class WriterPauses {
  readonly #totals = new Map<PauseReason, PauseTotal>();

  /** Returns the totals of the pauses, one for each reason that has occurred. */
  get totals(): PauseTotal[] {
    return [...this.#totals.values()];
  }

  /** Runs `work` between two mutations of the instance. The pause counts even if `work` fails. */
  hold<Result>(
    instance: ManagedInstance,
    reason: PauseReason,
    work: () => Promise<Result>,
  ): Promise<Result> {
    return instance.runExclusive(async () => {
      const begun = performance.now();
      try {
        return await work();
      } finally {
        this.#note(reason, performance.now() - begun);
      }
    });
  }

  #note(reason: PauseReason, ms: number): void {
    const { count = 0, totalMs = 0, longestMs = 0 } = this.#totals.get(reason) ?? {};
    this.#totals.set(reason, {
      reason,
      count: count + 1,
      totalMs: totalMs + ms,
      longestMs: Math.max(longestMs, ms),
    });
  }
}
