/** Writes the contents of any bbolt file to a new one that has no free pages. */
import type { FileHandle } from '../../../files/file-layer.ts';
import { WriteBehind } from '../write-behind.ts';
import type { Bucket } from './bolt-file.ts';
import type { BucketWalk } from './bucket-walk.ts';
import { FreePages } from './free-pages.ts';
import {
  compactLeaves,
  itemsOf,
  noChildren,
  PageWriter,
  type Items,
  type TreeNode,
} from './page-writer.ts';
import {
  encodeMeta,
  isBucket,
  itemOf,
  keyAndValue,
  keyBytes,
  keyOf,
  valueBytes,
  writePageId,
  type TreePage,
} from './pages.ts';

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
  for await (const leaves of walk.leaves(bucket)) {
    const items = new CopiedItems(leaves);
    for (let i = 0; i < items.count; i += 1) {
      const inner = items.isBucket(i) ? await walk.file.bucketIn(items.value(i)) : null;
      // An inline bucket refers to no page, so its value is copied like any other.
      if (inner !== null && 'root' in inner)
        items.roots.set(i, await copyBucket(walk, inner, writer));
    }
    if (items.count > 0) await tree.append(items);
  }
  return tree.finish();
}

/** The items of some leaves, which go from page to page without an object for each. */
class CopiedItems implements Items {
  readonly count: number;
  /** By item, the root page of a bucket's copy. */
  readonly roots = new Map<number, number>();
  readonly #leaves: TreePage[] = [];
  readonly #elements: number[] = [];

  constructor(leaves: readonly TreePage[]) {
    for (const leaf of leaves) {
      for (let element = 0; element < leaf.count; element += 1) {
        this.#leaves.push(leaf);
        this.#elements.push(element);
      }
    }
    this.count = this.#elements.length;
  }

  key(i: number): string {
    return this.#read(keyOf, i);
  }

  value(i: number): Buffer {
    return this.#read(itemOf, i).value;
  }

  keyBytes(i: number): number {
    return this.#read(keyBytes, i);
  }

  valueBytes(i: number): number {
    return this.#read(valueBytes, i);
  }

  isBucket(i: number): boolean {
    return this.#read(isBucket, i);
  }

  write(i: number, target: Buffer, at: number): void {
    target.set(this.#read(keyAndValue, i), at);
    const root = this.roots.get(i);
    if (root !== undefined) writePageId(target, at + this.keyBytes(i), root);
  }

  #read<Field>(field: (leaf: TreePage, element: number) => Field, i: number): Field {
    return field(this.#leaves[i] as TreePage, this.#elements[i] as number);
  }
}

/** A B+ tree that is written from left to right. Only its right edge is in memory. */
class GrowingTree {
  readonly #writer: PageWriter;
  /** By height, the nodes that have no parent yet. */
  readonly #orphans: TreeNode[][] = [];

  constructor(writer: PageWriter) {
    this.#writer = writer;
  }

  async append(items: Items): Promise<void> {
    await this.#add(0, await this.#writer.leaves(items, compactLeaves));
  }

  /** @returns the root page */
  async finish(): Promise<number> {
    if (this.#orphans.length === 0) await this.append(itemsOf([]));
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
