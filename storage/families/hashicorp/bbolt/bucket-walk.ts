/** Reads every bucket, key and value of any bbolt file, in memory that does not grow with it. */
import { createHash } from 'node:crypto';

import type { DatabaseDigest, Pace } from '../../../external-database.ts';
import type { BoltFile, Bucket } from './bolt-file.ts';
import { bucketHeaderBytes, childOf, itemOf, keyOf, type Item, type TreePage } from './pages.ts';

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

  /**
   * The items in order, a group at a time. A group is valid until the next request.
   * @throws `data.corrupt`, also if a search by key would miss an item
   */
  async *items(bucket: Bucket): AsyncGenerator<Item[]> {
    const { pages } = this.file;
    if ((this.#depth += 1) > maxBucketDepth) {
      throw pages.damaged(0, `its buckets are nested more than ${maxBucketDepth} deep`);
    }
    // The keys by which branches lead to a page that has not been read yet.
    const separators = new Map<number, string[]>();
    const separatorsOf = ({ page }: TreePage) => {
      const found = separators.get(page) ?? [];
      separators.delete(page);
      return found;
    };
    const branch = (node: TreePage) => {
      for (let i = 0; i < node.count; i += 1) {
        separators.set(childOf(node, i), [...separatorsOf(node), keyOf(node, i)]);
      }
    };
    let last = '';
    for await (const leaves of this.file.leaves(bucket, { branch })) {
      const items: Item[] = [];
      for (const leaf of leaves) {
        if ((this.#pagesLeft -= leaf.pages) < 0) throw pages.damaged(0, 'pages are used twice');
        const leading = separatorsOf(leaf);
        for (let i = 0; i < leaf.count; i += 1) {
          const item = itemOf(leaf, i);
          if (item.key <= last || (i === 0 && !separate(leading, last, item.key))) {
            throw pages.damaged(leaf.page, 'the keys of a bucket are out of order');
          }
          last = item.key;
          items.push(item);
        }
      }
      yield items;
      await this.#pace(leaves.reduce((sum, { used }) => sum + used, 0));
    }
    this.#depth -= 1;
  }
}

function separate(separators: readonly string[], below: string, first: string): boolean {
  return below === '' || separators.every((key) => key > below && key <= first);
}

/**
 * Hashes `<k or b><key length>,<value length>:<key><value>` for each item. A bucket has its sequence
 * as its value, and is followed by its own items and a full stop.
 */
export async function digestBolt(walk: BucketWalk): Promise<DatabaseDigest> {
  const hash = createHash('sha256');
  const counts = { buckets: 0, keys: 0 };
  const add = async (bucket: Bucket): Promise<void> => {
    for await (const items of walk.items(bucket)) {
      for (const { key, value, isBucket } of items) {
        const content = isBucket ? value.subarray(8, bucketHeaderBytes) : value;
        hash.update(`${isBucket ? 'b' : 'k'}${key.length},${content.length}:${key}`, 'latin1');
        hash.update(content);
        counts[isBucket ? 'buckets' : 'keys'] += 1;
        if (isBucket) await add(await walk.file.bucketIn(value));
      }
    }
    hash.update('.');
  };
  await add(await walk.file.rootBucket());
  return { digest: hash.digest('hex'), ...counts };
}
