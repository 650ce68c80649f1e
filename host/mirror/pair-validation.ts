/**
 * Validates a pair repeatedly while it is being written. Each validation remembers which parts were
 * read back from both instances and found equal, and tracks what changes afterwards. The next one
 * reads only the rest (EQ-3, EQ-5):
 *
 * - entries that were appended or rewritten, and at most one leaf of the log's digest at the log's
 *   beginning and one where the changes begin;
 * - the snapshot, if it was replaced;
 * - the metadata.
 *
 * An interrupted validation continues in the same way.
 *
 * This knowledge belongs to these two open instances. It ends with the process, with either
 * instance, and when the store is opened again after a failure (LOG-8). A cutover keeps it, because
 * both instances hold the same. It is not on disk: after a crash such a file would have to vouch
 * for bytes that the crash may have changed.
 *
 * Only a full read finds corruption in old data. Nothing is therefore remembered for longer than
 * the storage host's configuration allows.
 */
import { assert, fail } from '../../core/errors.ts';
import type { EquivalenceReport } from '../../schemas/equivalence-report.ts';
import type { Instance } from '../../storage/contracts.ts';
import { compareInstances } from '../../storage/equivalence/compare.ts';
import { ReadBack } from '../../storage/equivalence/read-back.ts';
import type { DigestVersion } from '../../storage/image/digest/digest-tree.ts';
import type { StateDigest } from '../../storage/image/state-section.ts';
import type { TransferOptions } from '../../storage/image/state-stream.ts';
import type { ChangeTracker } from '../../storage/replication/change-tracker.ts';
import type { PairEngine } from '../../storage/replication/pair-engine.ts';
import type { PinnedPair } from '../../storage/replication/pinned-pair.ts';

export interface PairValidationOptions {
  /** How long the results of reading back stay valid. With 0, each validation reads everything. */
  readonly fullEverySeconds: number;
  /** ISO 8601. */
  readonly now: () => string;
  /** Milliseconds on a monotonic clock. */
  readonly clockMs?: () => number;
}

export interface ValidateOptions extends TransferOptions {
  /**
   * An earlier validation counts only if its full read began within this many seconds. Null uses
   * the storage host's setting. An interrupted full read continues regardless.
   */
  readonly readWithinSeconds?: number | null;
  /** The rule to compare by, if it is not the newest. */
  readonly digestVersion?: DigestVersion;
  /** Stores the report of a difference, and describes where. */
  readonly keepReport?: (report: EquivalenceReport) => Promise<string>;
}

/** A validation that found both sides equal. */
export interface Validated {
  readonly at: string;
  /** The time of the oldest read that the validation relies on; ISO 8601. */
  readonly readSince: string;
  /** The bytes that this validation read from both sides. */
  readonly bytesRead: number;
}

interface Kept {
  readonly engine: PairEngine;
  /** Both, in either order. */
  readonly sides: readonly Instance[];
  readonly readBack: ReadBack;
  /** What has changed since the cut at which `readBack` holds. */
  readonly since: ChangeTracker;
  /** When the full read began. */
  readonly begun: { readonly at: string; readonly ms: number };
  /** Whether a validation has completed since. */
  isWhole: boolean;
}

export class PairValidation {
  readonly #options: PairValidationOptions;
  readonly #clockMs: () => number;
  #kept: Kept | null = null;
  #last: (Validated & Pick<Kept, 'sides'>) | null = null;

  constructor(options: PairValidationOptions) {
    this.#options = options;
    this.#clockMs = options.clockMs ?? (() => performance.now());
  }

  /**
   * Compares the two sides of the cut, and reads only the parts that are not yet known to be equal.
   * @throws `state.different`, and what {@link compareInstances} throws
   */
  async compare(
    engine: PairEngine,
    pinned: PinnedPair,
    { readWithinSeconds = null, keepReport, ...options }: ValidateOptions,
  ): Promise<Validated & Readonly<Record<'a' | 'b', StateDigest>>> {
    const { primary, mirror, sides } = pinned;
    assert(mirror !== null, 'a validation is of a pair');
    const kept = this.#keep(engine, pinned, readWithinSeconds);
    const compared = await compareInstances(primary, mirror, {
      ...options,
      readBack: kept.readBack,
    });
    if (!compared.equal) {
      this.forget();
      const { report } = compared;
      const where = keepReport === undefined ? '' : ` (${await keepReport(report)})`;
      throw fail('state.different', { summary: `${report.summary}${where}` });
    }
    kept.isWhole = true;
    const { a, b, bytesRead } = compared;
    const validated = { at: this.#options.now(), readSince: kept.begun.at, bytesRead };
    this.#last = { ...validated, sides };
    return { ...validated, a, b };
  }

  /** The last validation that found the current sides equal; null if there is none. */
  lastOf({ primary, mirror }: PairEngine): Validated | null {
    const last = this.#last;
    const isOfThese =
      mirror !== null && [primary, mirror].every((one) => last?.sides.includes(one));
    return isOfThese ? last : null;
  }

  /** The next validation reads everything. */
  forget(): void {
    this.#kept?.engine.untrack(this.#kept.since);
    this.#kept = null;
  }

  /** The parts known to be equal at the cut. Later findings are added to it. */
  #keep(engine: PairEngine, pinned: PinnedPair, readWithinSeconds: number | null): Kept {
    const known = this.#knownOf(pinned, readWithinSeconds);
    this.forget();
    const begun = { at: this.#options.now(), ms: this.#clockMs() };
    const { sides } = pinned;
    const since = pinned.keep();
    const anew = { readBack: new ReadBack(), begun, isWhole: false };
    const kept = { ...anew, ...known, engine, sides, since };
    this.#kept = kept;
    return kept;
  }

  /** Null if both sides must be read in full. */
  #knownOf(
    { primary, sides }: PinnedPair,
    readWithinSeconds: number | null,
  ): Pick<Kept, 'readBack' | 'begun' | 'isWhole'> | null {
    const kept = this.#kept;
    if (kept === null || !sides.every((side) => kept.sides.includes(side))) return null;
    const { begun, isWhole, since } = kept;
    const within = Math.min(
      this.#options.fullEverySeconds,
      (isWhole ? readWithinSeconds : null) ?? Infinity,
    );
    if (this.#clockMs() - begun.ms >= within * 1000) return null;
    const { firstIndex } = primary.state();
    const { lowestIndex, snapshotReplaced } = since;
    const readBack = kept.readBack.unchanged({ firstIndex, lowestIndex, snapshotReplaced });
    return readBack.isEmpty ? null : { readBack, begun, isWhole };
  }
}
