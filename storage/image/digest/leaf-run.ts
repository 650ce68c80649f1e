/** The hashes of consecutive complete leaves of a log's digest: 32 bytes for 64 entries. */
import { assert } from '../../../core/errors.ts';
import { hashBytes, leafAt, leafIndexes } from '../../bulk/leaf-hashes.ts';

/** The initial capacity in hashes, which doubles as needed. */
const firstRoom = 64;

export class LeafRun {
  #hashes: Buffer;
  #bytes: number;
  #firstIndex: bigint;

  /**
   * @param hashes the concatenated hashes of the leaves from `firstIndex` on; they are not modified
   */
  constructor(firstIndex = 0n, hashes: Buffer = Buffer.alloc(0)) {
    this.#firstIndex = firstIndex;
    this.#hashes = hashes;
    this.#bytes = hashes.length;
  }

  /** Where the first leaf begins. */
  get firstIndex(): bigint {
    return this.#firstIndex;
  }

  /** The index after the last leaf; `firstIndex` when there is none. */
  get nextIndex(): bigint {
    return this.#firstIndex + BigInt(this.#bytes / hashBytes) * leafIndexes;
  }

  /**
   * Adds the concatenated hashes of the leaves from `index` on. Unless the run is empty, `index`
   * must be its `nextIndex`.
   */
  add(index: bigint, hashes: Buffer): void {
    if (this.#bytes === 0) this.#firstIndex = index;
    assert(index === this.nextIndex && index % leafIndexes === 0n, 'leaves follow each other');
    const needed = this.#bytes + hashes.length;
    if (needed > this.#hashes.length) {
      const larger = Buffer.allocUnsafeSlow(
        Math.max(firstRoom * hashBytes, this.#bytes * 2, needed),
      );
      this.#hashes.copy(larger);
      this.#hashes = larger;
    }
    hashes.copy(this.#hashes, this.#bytes);
    this.#bytes = needed;
  }

  /**
   * Returns the concatenated hashes of the leaves in `[from, to)`. Both must be leaf boundaries.
   */
  hashes(from: bigint, to: bigint): Buffer {
    const at = (index: bigint) => Number((index - this.#firstIndex) / leafIndexes) * hashBytes;
    return this.#hashes.subarray(at(from), at(to));
  }

  /** Returns a run of the current leaves, which excludes those that are added to this run later. */
  asNow(): LeafRun {
    return this.within(this.#firstIndex, this.nextIndex);
  }

  /** The complete leaves within `[from, to)`, as a run that grows independently. */
  within(from: bigint, to: bigint): LeafRun {
    const first = from <= this.#firstIndex ? this.#firstIndex : leafAt(from);
    const end = to >= this.nextIndex ? this.nextIndex : (to / leafIndexes) * leafIndexes;
    return first < end ? new LeafRun(first, this.hashes(first, end)) : new LeafRun();
  }
}
