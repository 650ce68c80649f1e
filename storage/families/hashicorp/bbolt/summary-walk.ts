/**
 * A walk for a proof, which gives only the length and the hash of each leaf's part of the contents
 * (leaf-summary.ts). The walk takes the summaries of large buckets from a list of pages
 * (page-list.ts), and reads the other leaves in the order of the file.
 *
 * That suffices to compare the file with another file that is read by key. If their contents are
 * equal, the keys of both ascend. A search then finds every key, because each key of a branch must
 * be the first key of its child. bbolt always writes its branches that way. Any other tree differs
 * or throws `data.corrupt`, even if a walk by key would accept it.
 */
import type { Pace } from '../../../external-database.ts';
import type { BoltFile, Bucket } from './bolt-file.ts';
import { BucketWalk } from './bucket-walk.ts';
import { hashBytes, type Summaries } from './contents.ts';
import { inFileOrder, lowestBranches, type NodeReader } from './file-order.ts';
import { addHash, keyView, LeafSummarizer } from './leaf-summary.ts';
import type { PageList } from './page-list.ts';
import { childOf, hasOverlappingItems, keyOf, type TreePage } from './pages.ts';
import { leavesPerPass, minSortedHeight } from './read-plan.ts';

interface Reading {
  readonly gap: number;
  /** The list must be confirmed for this file. */
  readonly list?: PageList | undefined;
}

export class SummaryWalk extends BucketWalk {
  readonly #how: Reading;
  /**
   * The leaves' hashes, by index. Until a leaf is added, its entry is the hash of the key that its
   * parent has for it.
   */
  readonly #hashes: Buffer;
  readonly #perPass: number;
  /** Whether a bucket is using the hashes, which serve only one bucket at a time. */
  #isBusy = false;
  readonly #summarizer = new LeafSummarizer();

  constructor(file: BoltFile, pace: Pace, how: Reading) {
    super(file, pace);
    this.#how = how;
    // Even the children of a damaged branch fit into one pass.
    this.#perPass = Math.min(leavesPerPass, file.pages.pages + 0xffff);
    this.#hashes = Buffer.alloc(this.#perPass * hashBytes);
  }

  /**
   * Yields a bucket's summaries. A large leaf, or a leaf with a bucket, is yielded whole. Null if
   * the bucket is to be read by key.
   */
  summaries(bucket: Bucket): AsyncIterable<Summaries | TreePage> | null {
    if (this.#isBusy || 'leaf' in bucket || bucket.height < minSortedHeight) return null;
    return this.#ofTree(bucket);
  }

  async *#ofTree(tree: { root: number; height: number }): AsyncGenerator<Summaries | TreePage> {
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
    const reader: NodeReader = {
      node: async (page) => this.#how.list?.branch(page) ?? this.file.pages.node(page),
      damaged: (page, reason) => this.file.pages.damaged(page, reason),
    };
    let pages: number[] = [];
    for await (const branch of lowestBranches(reader, tree, { seen, pace: this.pace })) {
      if (pages.length + branch.count > this.#perPass) {
        yield* this.#pass(pages);
        pages = [];
      }
      this.#hashes.fill(0, pages.length * hashBytes, (pages.length + branch.count) * hashBytes);
      for (let i = 0; i < branch.count; i += 1) {
        addHash(keyView(branch, i), this.#hashes, pages.length * hashBytes);
        pages.push(childOf(branch, i));
      }
    }
    yield* this.#pass(pages);
    this.#isBusy = false;
  }

  async *#pass(pages: readonly number[]): AsyncGenerator<Summaries | TreePage> {
    const sizes = await this.#summarizeAll(pages);
    for (let from = 0; from < pages.length;) {
      const whole = sizes.indexOf(0, from);
      const to = whole < 0 ? pages.length : whole;
      const hashes = this.#hashes.subarray(from * hashBytes, to * hashBytes);
      if (to > from) yield { sizes: sizes.subarray(from, to), hashes };
      if (whole >= 0) yield await this.file.pages.node(pages[whole] as number);
      from = to + 1;
    }
  }

  /** Returns, by index, the length of each leaf's part, or 0 for a leaf that is yielded whole. */
  async #summarizeAll(pages: readonly number[]): Promise<Uint32Array> {
    const sizes = new Uint32Array(pages.length);
    const unlisted: number[] = [];
    for (let place = 0; place < pages.length; place += 1) {
      const leaf = this.#how.list?.addLeaf(pages[place] as number, this.#hashes, place * hashBytes);
      if (leaf == null) unlisted.push(place);
      else this.reach(leaf);
      sizes[place] = leaf?.size ?? 0;
    }
    const wanted = unlisted.map((place) => pages[place] as number);
    for await (const { leaves, places } of inFileOrder(this.file.pages, wanted, this.#how)) {
      for (const [i, leaf] of leaves.entries()) {
        const place = unlisted[places[i] as number] as number;
        sizes[place] = this.#summarize(leaf, place * hashBytes);
      }
      await this.pace(leaves.reduce((sum, { used }) => sum + used, 0));
    }
    return sizes;
  }

  #summarize(leaf: TreePage, at: number): number {
    this.reach(leaf);
    if (leaf.count === 0) throw this.#misplaced(leaf);
    if (hasOverlappingItems(leaf))
      throw this.file.pages.damaged(leaf.page, 'the items of a leaf overlap');
    const size = this.#summarizer.add(leaf, this.#hashes, at);
    if (size > 0) return size;
    addHash(keyView(leaf, 0), this.#hashes, at);
    if (this.#hashes.subarray(at, at + hashBytes).some(Boolean)) throw this.#misplaced(leaf);
    return 0;
  }

  #misplaced({ page }: TreePage): Error {
    return this.file.pages.damaged(page, `page ${page} does not begin with its parent's key`);
  }
}
