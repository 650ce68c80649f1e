/** Reads every bucket, key and value of any bbolt file, in memory that does not grow with it. */
import type { DatabaseDigest, Pace } from '../../../external-database.ts';
import type { BoltFile, Bucket } from './bolt-file.ts';
import { digestContents } from './contents.ts';
import { KeyOrder } from './key-order.ts';
import { itemsIn, type Item, type TreePage } from './pages.ts';

export const maxBucketDepth = 32;

export class BucketWalk {
  readonly file: BoltFile;
  readonly #pace: Pace;
  #pagesLeft: number;
  #depth = 0;

  /** @throws `data.corrupt`, because a copy would make the loss of a transaction permanent */
  constructor(file: BoltFile, pace: Pace) {
    if (file.hasLostTransaction) throw file.pages.damaged(0, 'its newest meta page is damaged');
    this.file = file;
    this.#pace = pace;
    this.#pagesLeft = file.pages.pages;
  }

  /** The items of {@link leaves}. @public */
  async *items(bucket: Bucket): AsyncGenerator<Item[]> {
    for await (const leaves of this.leaves(bucket)) yield leaves.flatMap(itemsIn);
  }

  /**
   * The leaves in order, a group at a time. A group is valid until the next request.
   * @throws `data.corrupt`, also if a search by key would miss an item
   */
  async *leaves(bucket: Bucket): AsyncGenerator<readonly TreePage[]> {
    const { pages } = this.file;
    if ((this.#depth += 1) > maxBucketDepth) {
      throw pages.damaged(0, `its buckets are nested more than ${maxBucketDepth} deep`);
    }
    const order = new KeyOrder();
    const branch = (node: TreePage, height: number): void => order.addBranch(node, height);
    for await (const leaves of this.file.leaves(bucket, { branch })) {
      for (const leaf of leaves) {
        if ((this.#pagesLeft -= leaf.pages) < 0) throw pages.damaged(0, 'pages are used twice');
        if (!order.addLeaf(leaf))
          throw pages.damaged(leaf.page, 'the keys of a bucket are out of order');
      }
      order.releaseLeaves();
      yield leaves;
      await this.#pace(leaves.reduce((sum, { used }) => sum + used, 0));
    }
    this.#depth -= 1;
  }
}

/** The digest of the walk's file (contents.ts). */
export function digestBolt(walk: BucketWalk): Promise<DatabaseDigest> {
  return digestContents(walk);
}
