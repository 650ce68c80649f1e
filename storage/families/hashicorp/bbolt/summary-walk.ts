/**
 * A walk for a proof, which reads the leaves of large buckets in the order of the file, and
 * remembers only the length and the hash of each leaf's part of the contents (contents.ts).
 *
 * That suffices to compare the file with one that is read by key. If their contents are equal, the
 * keys of both ascend. A search then finds every key, because each key of a branch must be the
 * first key of its child. bbolt writes them so. This walk throws `data.corrupt` for any other tree,
 * even if a walk by key would accept it.
 */
import { hash } from 'node:crypto';

import { ownMemory } from '../../../bulk/buffer-pool.ts';
import type { Pace } from '../../../external-database.ts';
import type { BoltFile, Bucket } from './bolt-file.ts';
import { BucketWalk } from './bucket-walk.ts';
import { roomForKeys, summaryHash, writeKeys, type Summary } from './contents.ts';
import { inFileOrder, lowestBranches } from './file-order.ts';
import { childOf, hasOverlappingItems, keyOf, type TreePage } from './pages.ts';
import { leavesPerPass, minSortedHeight } from './read-plan.ts';

/** The part of a hash that is kept. */
const hashBytes = 16;
/** A leaf that needs more has few items, so a second read of it costs little for each byte. */
const partBytes = 1024 * 1024;

export class SummaryWalk extends BucketWalk {
  readonly #gap: number;
  /** By place. Until a leaf is read, it has the hash of its key in its parent. */
  readonly #hashes = ownMemory(leavesPerPass * hashBytes);
  /** The hashes serve one bucket at a time. */
  #isBusy = false;
  /** For one leaf's part. */
  readonly #part = ownMemory(partBytes);

  constructor(file: BoltFile, pace: Pace, { gap }: { readonly gap: number }) {
    super(file, pace);
    this.#gap = gap;
  }

  /** A large leaf, or one with a bucket, comes whole. Null if the bucket is to be read by key. */
  summaries(bucket: Bucket): AsyncIterable<Summary | TreePage> | null {
    if (this.#isBusy || 'leaf' in bucket || bucket.height < minSortedHeight) return null;
    return this.#ofTree(bucket);
  }

  async *#ofTree(tree: { root: number; height: number }): AsyncGenerator<Summary | TreePage> {
    this.#isBusy = true;
    const firstKeys = new Map<number, string>();
    const seen = (branch: TreePage, height: number): void => {
      this.reach(branch);
      const key = firstKeys.get(branch.page);
      firstKeys.delete(branch.page);
      if (key !== undefined && key !== keyOf(branch, 0)) throw this.#misplaced(branch);
      if (height === 1) return;
      for (let i = 0; i < branch.count; i += 1) firstKeys.set(childOf(branch, i), keyOf(branch, i));
    };
    let pages: number[] = [];
    for await (const branch of lowestBranches(this.file.pages, tree, { seen, pace: this.pace })) {
      if (pages.length + branch.count > leavesPerPass) {
        yield* this.#pass(pages);
        pages = [];
      }
      for (let i = 0; i < branch.count; i += 1) {
        this.#hashAt(pages.length).set(keyHash(branch, i));
        pages.push(childOf(branch, i));
      }
    }
    yield* this.#pass(pages);
    this.#isBusy = false;
  }

  async *#pass(pages: readonly number[]): AsyncGenerator<Summary | TreePage> {
    const reader = this.file.pages;
    const sizes = new Uint32Array(pages.length);
    for await (const { leaves, places } of inFileOrder(reader, pages, { gap: this.#gap })) {
      for (const [i, leaf] of leaves.entries()) {
        const place = places[i] as number;
        sizes[place] = this.#summarize(leaf, this.#hashAt(place));
      }
      await this.pace(leaves.reduce((sum, { used }) => sum + used, 0));
    }
    for (const [place, bytes] of sizes.entries())
      yield bytes > 0
        ? { size: bytes, hash: this.#hashAt(place) }
        : await reader.node(pages[place] as number);
  }

  /** Replaces the hash, and returns the length of the leaf's part, or 0 if it comes whole. */
  #summarize(leaf: TreePage, kept: Buffer): number {
    this.reach(leaf);
    if (leaf.count === 0 || !kept.equals(keyHash(leaf, 0))) throw this.#misplaced(leaf);
    if (hasOverlappingItems(leaf))
      throw this.file.pages.damaged(leaf.page, 'the items of a leaf overlap');
    const size = roomForKeys(leaf) > partBytes ? null : writeKeys(leaf, this.#part, 0);
    if (size === null) return 0;
    hash(summaryHash, this.#part.subarray(0, size), 'buffer').copy(kept);
    return size;
  }

  #hashAt(place: number): Buffer {
    return this.#hashes.subarray(place * hashBytes, (place + 1) * hashBytes);
  }

  #misplaced({ page }: TreePage): Error {
    return this.file.pages.damaged(page, `page ${page} does not begin with its parent's key`);
  }
}

function keyHash(node: TreePage, i: number): Buffer {
  return hash(summaryHash, keyOf(node, i), 'buffer').subarray(0, hashBytes);
}
