/**
 * Remembers which parts of two instances were read back from both and found equal: whole leaves of
 * the log's digest, and files of the snapshot. Until they change, a later comparison of the same
 * two instances reads only the rest (EQ-3, EQ-5). An interrupted comparison has added the parts
 * that it had read. Metadata is always read again.
 */
import type { SnapshotFile } from '../contracts.ts';
import type { DigestedFile } from '../image/digest/digest-tree.ts';
import { LeafRun } from '../image/digest/leaf-run.ts';

/** A leaf's first index and its hash, which the hashes of the next leaves may follow. */
export interface MadeLeaf {
  readonly firstIndex: bigint;
  readonly hash: Buffer;
}

/** The changes to both instances since they were read back. */
export interface ChangesSince {
  /** Where the log begins now. */
  readonly firstIndex: bigint;
  /** Nothing below this index was rewritten. Null if nothing was rewritten at all. */
  readonly lowestIndex: bigint | null;
  readonly snapshotReplaced: boolean;
}

export class ReadBack {
  readonly leaves: LeafRun;
  readonly #files: Map<string, DigestedFile>;

  constructor(leaves = new LeafRun(), files: ReadonlyMap<string, DigestedFile> = new Map()) {
    this.leaves = leaves;
    this.#files = new Map(files);
  }

  get isEmpty(): boolean {
    return this.leaves.firstIndex === this.leaves.nextIndex && this.#files.size === 0;
  }

  /** The file as both sides were found to hold it; null where it must be read. */
  readonly knownFile = ({ path, bytes, userMeta, listing }: SnapshotFile): DigestedFile | null => {
    const found = this.#files.get(path);
    if (found === undefined || found.bytes !== bytes || found.listing !== listing) return null;
    return Buffer.compare(found.userMeta ?? empty, userMeta ?? empty) === 0 ? found : null;
  };

  /** Adds leaves that are equal on both sides. */
  addLeaves(made: readonly MadeLeaf[]): void {
    for (const { firstIndex, hash } of made) this.leaves.add(firstIndex, hash);
  }

  /** Adds the files that are equal on both sides. */
  addFiles(a: readonly DigestedFile[], b: readonly DigestedFile[]): void {
    const others = new Map(b.map((file) => [file.path, file]));
    for (const file of a) {
      if (others.get(file.path)?.hash.equals(file.hash)) this.#files.set(file.path, file);
    }
  }

  /** The part that is still valid for both sides. */
  unchanged({ firstIndex, lowestIndex, snapshotReplaced }: ChangesSince): ReadBack {
    const { leaves } = this;
    const kept = leaves.within(firstIndex, lowestIndex ?? leaves.nextIndex);
    return new ReadBack(kept, snapshotReplaced ? new Map() : this.#files);
  }
}

const empty = Buffer.alloc(0);
