/** Writes the contents of any bbolt file to a new one that has no free pages. */
import type { FileHandle } from '../../../files/file-layer.ts';
import { WriteBehind } from '../write-behind.ts';
import type { Bucket } from './bolt-file.ts';
import type { BucketWalk } from './bucket-walk.ts';
import { FreePages } from './free-pages.ts';
import { compactLeaves, itemsOf, noChildren, PageWriter, type TreeNode } from './page-writer.ts';
import { encodeMeta, writePageId, type Item } from './pages.ts';

/** This many nodes of one height get their parents, and are then forgotten. */
const nodesAtOnce = 1024;

/** @param target an empty file, whose contents are durable when this resolves */
export async function rewriteBolt(walk: BucketWalk, target: FileHandle): Promise<void> {
  const { pageSize, txid: last } = walk.file.meta;
  const [output, free] = [new WriteBehind(target), new FreePages(2)];
  const writer = new PageWriter({ output, free, pageSize });
  try {
    const root = await copyBucket(walk, await walk.file.rootBucket(), writer);
    const { page: freelist } = await writer.freelist();
    await output.sync();
    for (const txid of [last + 1n, last + 2n]) {
      const meta = { pageSize, root, freelist, pages: free.end, txid };
      await target.write(encodeMeta(meta), Number(txid % 2n) * pageSize);
    }
    await target.sync();
  } finally {
    await output.ended();
  }
}

/** @returns the root page of the copy */
async function copyBucket(walk: BucketWalk, bucket: Bucket, writer: PageWriter): Promise<number> {
  const tree = new GrowingTree(writer);
  for await (const items of walk.items(bucket)) {
    for (const [i, item] of items.entries()) {
      const inner = item.isBucket ? await walk.file.bucketIn(item.value) : null;
      // An inline bucket refers to no page, so its value is copied like any other.
      if (inner === null || 'leaf' in inner) continue;
      const value = Buffer.from(item.value);
      writePageId(value, 0, await copyBucket(walk, inner, writer));
      items[i] = { ...item, value };
    }
    if (items.length > 0) await tree.append(items);
  }
  return tree.finish();
}

/** A B+ tree that is written from left to right. Only its right edge is in memory. */
class GrowingTree {
  readonly #writer: PageWriter;
  /** By height, the nodes that have no parent yet. */
  readonly #orphans: TreeNode[][] = [];

  constructor(writer: PageWriter) {
    this.#writer = writer;
  }

  async append(items: readonly Item[]): Promise<void> {
    await this.#add(0, await this.#writer.leaves(itemsOf(items), compactLeaves));
  }

  /** @returns the root page */
  async finish(): Promise<number> {
    if (this.#orphans.length === 0) await this.append([]);
    for (let height = 0; ; height += 1) {
      const nodes = this.#orphans[height] ?? [];
      const [root, sibling] = nodes;
      if (root !== undefined && sibling === undefined) return root.page;
      await this.#add(height + 1, await this.#writer.branches(nodes));
    }
  }

  async #add(height: number, added: readonly TreeNode[]): Promise<void> {
    const nodes = (this.#orphans[height] ??= []);
    for (const node of added) nodes.push({ ...node, children: noChildren });
    if (nodes.length < nodesAtOnce) return;
    // Two stay, because the last branch needs two children as well.
    await this.#add(height + 1, await this.#writer.branches(nodes.splice(0, nodes.length - 2)));
  }
}
