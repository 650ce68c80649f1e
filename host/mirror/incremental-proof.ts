/**
 * Keeps a proof valid while the replica is written (EQ-5). Every change since the proof's cut is
 * tracked, so a cutover has to compare only what has changed: new entries, and a new snapshot.
 * That extends the proof without changing its digest, so an approval of it stays valid.
 */
import { fail, hasCode } from '../../core/errors.ts';
import type { Proof } from '../../schemas/proof.ts';
import type { Instance } from '../../storage/contracts.ts';
import { compareInstances } from '../../storage/equivalence/compare.ts';
import type { TransferOptions } from '../../storage/image/state-stream.ts';
import type { ChangeTracker } from '../../storage/replication/change-tracker.ts';
import { requireSameTail } from '../../storage/replication/log-match.ts';
import type { Pair } from '../../storage/replication/open-pair.ts';
import { withPinned } from '../../storage/replication/pinned-pair.ts';
import { isUnreadable } from '../disk-checks/lost-state.ts';

/**
 * This many changed entries are left to the barrier, because reading them takes under a
 * millisecond.
 */
const fewEntries = 64n;
/** The limit of rounds, for a load that keeps changing more than that in each round. */
const mostRounds = 4;

/** Both sides, either while nothing is being written, or pinned at one cut. */
interface Sides {
  readonly primary: Instance;
  /** Null if the mirror was detached since the proof. */
  readonly mirror: Instance | null;
}

export class HeldProof {
  readonly proof: Proof;
  /** The pair whose changes are tracked. If it has been reopened since, the proof is void. */
  readonly pair: Pair;
  /** Both sides were found equal up to here, at the cut from which `#since` tracks. */
  #lastIndex: bigint;
  #since: ChangeTracker;
  #isVoid = false;

  constructor(parts: {
    readonly proof: Proof;
    readonly pair: Pair;
    readonly lastIndex: bigint;
    readonly since: ChangeTracker;
  }) {
    this.proof = parts.proof;
    this.pair = parts.pair;
    this.#lastIndex = parts.lastIndex;
    this.#since = parts.since;
  }

  /** Whether a later snapshot was found to differ, so that no cutover can use the proof. */
  get isVoid(): boolean {
    return this.#isVoid;
  }

  /** Whether a snapshot was published that {@link bringForward} has not compared yet. */
  get lacksSnapshot(): boolean {
    return this.#since.snapshotReplaced;
  }

  /**
   * Requires both sides to be equal in everything that has changed since the cut, and in their
   * metadata.
   * @throws `pair.diverged`; `proof.stale` if the mirror was detached, a snapshot is not compared
   *   yet, or more than `maxBytes` of entries have changed (null is unlimited)
   */
  async requireSameSince({ primary, mirror }: Sides, maxBytes: number | null): Promise<void> {
    if (mirror === null) throw this.#stale('a proof of the current mirror');
    if (this.lacksSnapshot) throw this.#stale('a proof made after the newest snapshot');
    await requireSameTail({ primary, mirror }, { from: this.#firstChanged(), maxBytes });
  }

  #stale(present: string): Error {
    return fail('proof.stale', { present, given: `the proof of ${this.proof.createdAt}` });
  }

  /**
   * Moves the cut forward: compares on both sides what has changed until now, while writing
   * continues. Little is left to compare when writers have to wait.
   * @throws `pair.diverged`; `proof.stale` when the mirror was detached or the snapshots differ.
   *   The cut is then unchanged
   */
  async bringForward(options: TransferOptions = {}): Promise<void> {
    for (let round = 0; round < mostRounds; round += 1) {
      await this.#moveCut(options);
      const { lastIndex } = this.pair.instance.state();
      if (lastIndex - this.#firstChanged() < fewEntries) return;
    }
  }

  /** Stops tracking changes. */
  release(): void {
    this.pair.engine.untrack(this.#since);
  }

  #firstChanged(): bigint {
    const lowest = this.#since.lowestIndex;
    return lowest === null || lowest > this.#lastIndex ? this.#lastIndex + 1n : lowest;
  }

  async #moveCut(options: TransferOptions): Promise<void> {
    try {
      await withPinned(this.pair, async ({ primary, mirror, keep }) => {
        if (mirror === null) throw this.#stale('a proof of the current mirror');
        // The log first, because a compaction may soon drop it. The snapshots stay readable.
        await requireSameTail({ primary, mirror }, { from: this.#firstChanged(), maxBytes: null });
        if (this.lacksSnapshot) await this.#requireSameSnapshot(primary, mirror, options);
        this.release();
        this.#lastIndex = primary.state().lastIndex;
        this.#since = keep();
      });
    } catch (error) {
      // The range has been rewritten in the meantime, so it is compared later.
      if (!hasCode(error, 'image.source-changed')) throw error;
    }
  }

  /** The validation that follows a stale proof finds the same, and reports what is wrong. */
  async #requireSameSnapshot(a: Instance, b: Instance, options: TransferOptions): Promise<void> {
    const isEqual = await compareInstances(withoutLog(a), withoutLog(b), options).then(
      ({ equal }) => equal,
      (error: unknown) => {
        if (isUnreadable(error)) return false;
        throw error;
      },
    );
    if (isEqual) return;
    this.#isVoid = true;
    throw this.#stale('a proof of the newest snapshot, which differs or cannot be read');
  }
}

/** A pinned view, as if its log were empty. */
function withoutLog(view: Instance): Instance {
  const { uris, family, snapshots, warnings, hazards } = view;
  const state = view.state();
  return {
    uris,
    family,
    snapshots,
    warnings,
    hazards,
    state: () => ({ ...state, firstIndex: state.lastIndex + 1n }),
    read: (from, to, options) => view.read(from, to, options),
    apply: (mutation) => view.apply(mutation),
    close: async () => {},
  };
}
