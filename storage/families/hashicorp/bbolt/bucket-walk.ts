/** Reads every bucket, key and value of any bbolt file, with one bit of memory for each page. */
import type { DatabaseDigest, Pace } from '../../../external-database.ts';
import type { BoltFile, Bucket, Walk } from './bolt-file.ts';
import { digestContents } from './contents.ts';
import type { Extent } from './free-pages.ts';
import { KeyOrder } from './key-order.ts';
import { hasOverlappingItems, type TreePage } from './pages.ts';

export const maxBucketDepth = 32;

export class BucketWalk {
  readonly file: BoltFile;
  protected readonly pace: Pace;
  /** One bit for each page. */
  readonly #reached: Uint8Array;
  #depth = 0;

  /** @throws `data.corrupt`, because a copy would make the loss of a transaction permanent */
  constructor(file: BoltFile, pace: Pace) {
    if (file.hasLostTransaction) throw file.pages.damaged(0, 'its newest meta page is damaged');
    this.file = file;
    this.pace = pace;
    this.#reached = new Uint8Array(Math.ceil(file.pages.pages / 8));
  }

  /**
   * The leaves in order, a group at a time. A group is valid until the next request.
   * @throws `data.corrupt`, also if a search by key would miss an item
   */
  async *leaves(bucket: Bucket): AsyncGenerator<readonly TreePage[]> {
    const { pages } = this.file;
    if (this.#depth === 0) this.#reached.fill(0);
    if ((this.#depth += 1) > maxBucketDepth) {
      throw pages.damaged(0, `its buckets are nested more than ${maxBucketDepth} deep`);
    }
    const order = new KeyOrder();
    const outOfOrder = 'the keys of a bucket are out of order';
    const branch = (node: TreePage, height: number): void => {
      this.reach(node);
      if (!order.addBranch(node, height)) throw pages.damaged(node.page, outOfOrder);
    };
    for await (const leaves of this.read(bucket, { branch })) {
      for (const leaf of leaves) {
        this.reach(leaf);
        if (hasOverlappingItems(leaf))
          throw pages.damaged(leaf.page, 'the items of a leaf overlap');
        if (!order.addLeaf(leaf)) throw pages.damaged(leaf.page, outOfOrder);
      }
      order.releaseLeaves();
      yield leaves;
    }
    this.#depth -= 1;
  }

  protected async *read(bucket: Bucket, walk: Walk): AsyncGenerator<readonly TreePage[]> {
    for await (const leaves of this.file.leaves(bucket, walk)) {
      yield leaves;
      await this.pace(leaves.reduce((sum, { used }) => sum + used, 0));
    }
  }

  protected reach({ page: first, pages }: Extent): void {
    for (let page = first; page < first + pages; page += 1) {
      const [at, bit] = [Math.floor(page / 8), 1 << (page % 8)];
      const bits = this.#reached[at] ?? 0;
      if ((bits & bit) !== 0) throw this.file.pages.damaged(page, 'pages are used twice');
      this.#reached[at] = bits | bit;
    }
  }
}

/** The digest of the walk's file (contents.ts). */
export function digestBolt(walk: BucketWalk): Promise<DatabaseDigest> {
  return digestContents(walk);
}
