/**
 * Transactions on a bbolt file, in bbolt's own order: new pages go to free places and are synced,
 * and then one of the two meta pages makes them count. After a crash at any point, bbolt finds the
 * previous transaction or the new one.
 *
 * The free pages are found by reading the whole tree, as bbolt does with NoFreelistSync. That also
 * shows that no page is used twice before anything is overwritten.
 */
import { writeSynced } from '../../../files/durable-files.ts';
import type { FileLayer } from '../../../files/file-layer.ts';
import { WriteBehind } from '../write-behind.ts';
import type { BoltFile, Bucket } from './bolt-file.ts';
import { BucketTree, type TreePages } from './bucket-tree.ts';
import { FreePages, type Extent } from './free-pages.ts';
import { PageWriter } from './page-writer.ts';
import {
  bucketHeaderBytes,
  encodeMeta,
  PageFlag,
  writePageHeader,
  writePageId,
  type Item,
} from './pages.ts';

/**
 * A longer list of free pages would slow down every transaction, so it is written only on closing.
 * bbolt does without it. Its predecessor, boltdb/bolt, needs it.
 */
const maxListedPages = 8192;

/** bbolt's default on most machines. */
export const newPageSize = 4096;

/** A file without buckets, as bbolt creates it. Its name is not yet durable. */
export async function createBoltFile(files: FileLayer, path: string): Promise<void> {
  const pageSize = newPageSize;
  const bytes = Buffer.alloc(4 * pageSize);
  for (const txid of [0n, 1n]) {
    bytes.set(
      encodeMeta({ pageSize, root: 3, freelist: 2, pages: 4, txid }),
      Number(txid) * pageSize,
    );
  }
  writePageHeader(bytes, 2 * pageSize, { page: 2, flags: PageFlag.freelist, count: 0, pages: 1 });
  writePageHeader(bytes, 3 * pageSize, { page: 3, flags: PageFlag.leaf, count: 0, pages: 1 });
  await writeSynced(files, path, bytes);
}

export class BoltWriter {
  readonly #file: BoltFile;
  readonly #output: WriteBehind;
  readonly #free: FreePages;
  readonly #pages: TreePages;
  readonly #root: BucketTree;
  readonly #trees = new Map<string, BucketTree>();
  /** The transactions that readers use, one element for each reader. */
  readonly #pinned: bigint[] = [];
  #freelist: Extent | null = null;
  #txid: bigint;

  private constructor(file: BoltFile) {
    this.#file = file;
    this.#txid = file.meta.txid;
    const output = (this.#output = new WriteBehind(file.handle));
    const free = (this.#free = new FreePages(file.pages.pages));
    this.#pages = {
      writer: new PageWriter({ output, free, pageSize: file.meta.pageSize }),
      giveUp: (extent) => free.giveUp(extent, this.nextTxid),
      read: async (page) => {
        await output.flush();
        file.pages.pages = free.end;
        return file.pages.node(page);
      },
    };
    this.#root = new BucketTree(this.#pages);
  }

  /** No bucket may contain another. Writes nothing that counts before {@link commit}. */
  static async of(file: BoltFile, buckets: ReadonlyMap<string, Bucket>): Promise<BoltWriter> {
    // A writer that was killed may have left its last meta page in the page cache. Until it is on
    // disk, the pages that it has freed are still needed.
    await file.handle.sync();
    const writer = new BoltWriter(file);
    await writer.#load(buckets);
    return writer;
  }

  async #load(buckets: ReadonlyMap<string, Bucket>): Promise<void> {
    const file = this.#file;
    const claim = (extent: Extent) => {
      if (this.#free.claim(extent)) return;
      throw file.pages.damaged(extent.page, `page ${extent.page} is used twice`);
    };
    const { freelist } = file.meta;
    if (freelist !== null) {
      this.#freelist = { page: freelist, pages: await file.pages.freelistPages(freelist) };
      claim(this.#freelist);
    }
    const root = await file.rootBucket();
    if ('root' in root) await this.#root.load(file, root, claim);
    for (const [name, bucket] of buckets) {
      if ('root' in bucket) await this.bucket(name).load(file, bucket, claim);
    }
    // Inline buckets get pages of their own, now that the free ones are known.
    for (const [name, bucket] of buckets) {
      if ('leaf' in bucket) await this.bucket(name).replace(await file.items(bucket));
    }
  }

  /** The id of the transaction in progress. */
  get nextTxid(): bigint {
    return this.#txid + 1n;
  }

  /** Whether the last transaction has listed the free pages. */
  get hasFreelist(): boolean {
    return this.#freelist !== null;
  }

  /** Creates the bucket if it does not exist. */
  bucket(name: string): BucketTree {
    const tree = this.#trees.get(name) ?? new BucketTree(this.#pages);
    this.#trees.set(name, tree);
    return tree;
  }

  removeBucket(name: string): void {
    this.#trees.get(name)?.clear();
    this.#trees.delete(name);
  }

  /** Keeps the pages of transaction `txid` as they are, until the returned function is called. */
  pin(txid: bigint): () => void {
    this.#pinned.push(txid);
    return () => void this.#pinned.splice(this.#pinned.indexOf(txid), 1);
  }

  /**
   * Durable when resolved. After a rejection nothing more may be written.
   * @param how.published is called before any page of the previous transaction can be reused
   */
  async commit(how: {
    readonly listsAll: boolean;
    readonly published: (buckets: ReadonlyMap<string, Bucket>, txid: bigint) => void;
  }): Promise<void> {
    const buckets = new Map<string, Bucket>();
    const items: Item[] = [];
    for (const key of [...this.#trees.keys()].toSorted()) {
      const bucket = await this.bucket(key).finish();
      const value = Buffer.alloc(bucketHeaderBytes);
      writePageId(value, 0, bucket.root);
      buckets.set(key, bucket);
      items.push({ key, value, isBucket: true });
    }
    await this.#root.replace(items);
    const { root } = await this.#root.finish();
    if (this.#freelist !== null) this.#pages.giveUp(this.#freelist);
    const isListed = how.listsAll || this.#free.listed <= maxListedPages;
    this.#freelist = isListed ? await this.#pages.writer.freelist() : null;
    await this.#output.sync('data');

    const { handle, meta, pages: reader } = this.#file;
    const { pageSize } = meta;
    const [txid, pages, freelist] = [this.nextTxid, this.#free.end, this.#freelist?.page ?? null];
    const position = Number(txid % 2n) * pageSize;
    await handle.write(encodeMeta({ pageSize, root, freelist, pages, txid }), position);
    await handle.sync('data');
    this.#txid = txid;
    reader.pages = pages;
    how.published(buckets, txid);
    this.#free.release(this.#pinned.reduce((a, b) => (a < b ? a : b), txid));
  }

  /** Waits until nothing uses the file. */
  ended(): Promise<void> {
    return this.#output.ended();
  }
}
