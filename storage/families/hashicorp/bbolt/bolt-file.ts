/**
 * Reads a bbolt file: its newest transaction, its buckets and their B+ trees. A damaged file cannot
 * make it loop or take much memory, because a tree's height and the pages that it visits are
 * bounded.
 */
import { fail } from '../../../../core/errors.ts';
import type { FileHandle, FileLayer } from '../../../files/file-layer.ts';
import { readAt } from '../../../files/read-at.ts';
import { PageReader } from './page-reader.ts';
import {
  bucketHeaderBytes,
  bytesNeeded,
  childOf,
  decodeMeta,
  itemOf,
  keyOf,
  metaBeforeFlip,
  metaBytes,
  PageFlag,
  pageHeaderBytes,
  readPageId,
  type BoltMeta,
  type Item,
  type TreePage,
} from './pages.ts';

/** A tree on disk, or a small bucket whose only leaf lies inside its value. */
export type Bucket =
  | { readonly root: number; readonly height: number }
  | { readonly leaf: TreePage };

export interface Walk {
  /** Leaves that hold only keys outside `from..to` are skipped. */
  readonly from?: string;
  readonly to?: string;
  /** Sees each branch before its children. Leaves have height 0. */
  readonly branch?: (branch: TreePage, height: number) => void;
}

const pageSizes = Array.from({ length: 8 }, (_, i) => 1024 << i);
/** Every branch has two children or more. */
const maxHeight = 40;
const maxBuckets = 100;
/** Of a bucket that is read whole. */
const maxBucketBytes = 16 * 1024 * 1024;

export class BoltFile {
  readonly handle: FileHandle;
  readonly pages: PageReader;
  /** The newest transaction when the file was opened. */
  readonly meta: BoltMeta;
  /** Whether a newer transaction is known to be damaged. bbolt silently goes back to `meta`. */
  readonly hasLostTransaction: boolean;
  /** Whether the other meta page is invalid, be it newer or older. */
  readonly hasInvalidMeta: boolean;

  private constructor(handle: FileHandle, pages: PageReader, found: FoundMeta) {
    this.handle = handle;
    this.pages = pages;
    this.meta = found.meta;
    this.hasLostTransaction = found.hasLostTransaction;
    this.hasInvalidMeta = found.hasInvalidMeta;
  }

  /** The caller closes `handle`. @throws `data.corrupt` */
  static async of(handle: FileHandle, path: string): Promise<BoltFile> {
    const found = await newestMeta(handle);
    if (found === null) {
      const reason = 'it is not a bbolt file, or both of its meta pages are damaged';
      throw fail('data.corrupt', { file: path, offset: 0, reason });
    }
    const { pageSize } = found.meta;
    const pages = Math.min(found.meta.pages, Math.floor((await handle.size()) / pageSize));
    return new BoltFile(handle, new PageReader(handle, { path, pageSize, pages }), found);
  }

  /** The bucket that lists all others. */
  rootBucket(): Promise<Bucket> {
    return this.#treeAt(this.meta.root);
  }

  async buckets(): Promise<Map<string, Bucket>> {
    const { root } = this.meta;
    const items = await this.items(await this.rootBucket());
    if (items.length > maxBuckets) throw this.pages.damaged(root, 'it has too many buckets');
    const buckets = new Map<string, Bucket>();
    for (const { key, value, isBucket } of items) {
      if (isBucket !== true || value.length < bucketHeaderBytes) {
        throw this.pages.damaged(root, 'its list of buckets has something other than a bucket');
      }
      buckets.set(key, await this.bucketIn(value));
    }
    return buckets;
  }

  /** @param value that of an item which is a bucket */
  async bucketIn(value: Buffer): Promise<Bucket> {
    const page = value.length < bucketHeaderBytes ? 0 : readPageId(value, 0);
    return page === 0 ? { leaf: this.#inlineLeaf(value) } : this.#treeAt(page);
  }

  /** All items of a small bucket, in order. */
  async items(bucket: Bucket): Promise<Item[]> {
    const items: Item[] = [];
    let bytes = 0;
    for await (const leaves of this.leaves(bucket)) {
      for (const leaf of leaves) {
        for (let i = 0; i < leaf.count; i += 1) {
          const item = itemOf(leaf, i);
          bytes += item.key.length + item.value.length + 100;
          if (bytes > maxBucketBytes) {
            throw this.pages.damaged(leaf.page, `a bucket has more than ${maxBucketBytes} bytes`);
          }
          if (item.key <= (items.at(-1)?.key ?? '')) {
            throw this.pages.damaged(leaf.page, 'the keys of a bucket are out of order');
          }
          items.push({ ...item, value: Buffer.from(item.value) });
        }
      }
    }
    return items;
  }

  /** As {@link PageReader.leaves}. */
  async *leaves(bucket: Bucket, walk: Walk = {}): AsyncGenerator<readonly TreePage[]> {
    if ('leaf' in bucket) yield [bucket.leaf];
    else yield* this.pages.leaves(this.#leafPages(bucket, walk, { left: this.pages.pages }));
  }

  async lastLeaf(bucket: Bucket): Promise<TreePage> {
    if ('leaf' in bucket) return bucket.leaf;
    return (await this.#descend(bucket.root, (branch) => branch.count - 1)).leaf;
  }

  async *#leafPages(
    { root, height }: { readonly root: number; readonly height: number },
    walk: Walk,
    budget: { left: number },
  ): AsyncGenerator<readonly number[]> {
    if (height === 0) {
      yield [root];
      return;
    }
    const branch = await this.pages.node(root);
    budget.left -= branch.count;
    if (branch.isLeaf || budget.left < 0) {
      throw this.pages.damaged(root, `the pages below page ${root} do not form a tree`);
    }
    walk.branch?.(branch, height);
    const first = walk.from === undefined ? 0 : childFor(branch, walk.from);
    const last = walk.to === undefined ? branch.count - 1 : childFor(branch, walk.to);
    const children = Array.from({ length: last - first + 1 }, (_, i) => childOf(branch, first + i));
    if (height === 1) yield children;
    for (const child of height === 1 ? [] : children) {
      yield* this.#leafPages({ root: child, height: height - 1 }, walk, budget);
    }
  }

  async #treeAt(root: number): Promise<Bucket> {
    return { root, height: (await this.#descend(root, () => 0)).height };
  }

  async #descend(root: number, choose: (branch: TreePage) => number) {
    let node = await this.pages.node(root);
    for (let height = 0; height <= maxHeight; height += 1) {
      if (node.isLeaf) return { leaf: node, height };
      node = await this.pages.node(childOf(node, choose(node)));
    }
    throw this.pages.damaged(root, `the pages below page ${root} form a cycle`);
  }

  #inlineLeaf(bytes: Buffer): TreePage {
    const start = bucketHeaderBytes;
    const isLeaf =
      bytes.length >= start + pageHeaderBytes && bytes.readUInt16LE(start + 8) === PageFlag.leaf;
    const used = isLeaf ? bytesNeeded(bytes, start, bytes.length) : Infinity;
    if (start + used > bytes.length) {
      throw this.pages.damaged(this.meta.root, 'an inline bucket does not fit in its value');
    }
    return { bytes, start, isLeaf, count: bytes.readUInt16LE(start + 10), page: 0, pages: 0, used };
  }
}

/** Takes no lock. @throws `data.corrupt`, also if the file is missing */
export async function withBoltFile<Result>(
  files: FileLayer,
  path: string,
  read: (file: BoltFile) => Promise<Result>,
): Promise<Result> {
  if ((await files.stat(path)) === null) {
    throw fail('data.corrupt', { file: path, offset: 0, reason: 'it is missing' });
  }
  const handle = await files.open(path, 'read');
  try {
    return await read(await BoltFile.of(handle, path));
  } finally {
    await handle.close();
  }
}

/** The last child whose first key is not above `key`; the first child if there is none. */
export function childFor(branch: TreePage, key: string): number {
  let low = 0;
  for (let above = branch.count; low + 1 < above;) {
    const middle = (low + above) >>> 1;
    if (keyOf(branch, middle) <= key) low = middle;
    else above = middle;
  }
  return low;
}

interface FoundMeta {
  readonly meta: BoltMeta;
  readonly hasLostTransaction: boolean;
  readonly hasInvalidMeta: boolean;
}

async function newestMeta(handle: FileHandle): Promise<FoundMeta | null> {
  const pageAt = (position: number) => readAt(handle, Buffer.alloc(metaBytes), position);
  const firstPage = await pageAt(0);
  const first = decodeMeta(firstPage);
  // Without page 0, the size of a page is unknown.
  for (const pageSize of pageSizes.filter((size) => first === null || size === first.pageSize)) {
    const secondPage = await pageAt(pageSize);
    const decoded = decodeMeta(secondPage);
    const second = decoded?.pageSize === pageSize ? decoded : null;
    if (first !== null && second !== null) {
      const meta = second.txid > first.txid ? second : first;
      return { meta, hasLostTransaction: false, hasInvalidMeta: false };
    }
    const meta = first ?? second;
    if (meta === null) continue;
    // bbolt would use a second page that only states another size.
    const lost =
      first === null ? metaBeforeFlip(firstPage) : (decoded ?? metaBeforeFlip(secondPage));
    const hasLostTransaction = lost !== null && lost.txid > meta.txid;
    return { meta, hasLostTransaction, hasInvalidMeta: true };
  }
  return null;
}
