/** Writes new leaves, branches and freelists to free pages of a bbolt file. */
import type { FilePart, WriteBehind } from '../write-behind.ts';
import { writeLE } from '../words.ts';
import type { Extent, FreePages } from './free-pages.ts';
import {
  bucketFlag,
  elementBytes,
  PageFlag,
  pageHeaderBytes,
  writePageHeader,
  writePageId,
  type Item,
} from './pages.ts';

/** Items in the order of their keys, which are encoded directly into their pages. */
export interface Items {
  readonly count: number;
  key(i: number): string;
  keyBytes(i: number): number;
  valueBytes(i: number): number;
  isBucket(i: number): boolean;
  /** Writes the key, followed by the value. */
  write(i: number, target: Buffer, at: number): void;
}

export function itemsOf(list: readonly Item[]): Items {
  const item = (i: number) => list[i] as Item;
  return {
    count: list.length,
    key: (i) => item(i).key,
    keyBytes: (i) => item(i).key.length,
    valueBytes: (i) => item(i).value.length,
    isBucket: (i) => item(i).isBucket === true,
    write: (i, target, at) => {
      target.set(item(i).value, at + target.write(item(i).key, at, 'latin1'));
    },
  };
}

export function joinItems(a: Items, b: Items): Items {
  const { count } = a;
  return {
    count: count + b.count,
    key: (i) => (i < count ? a.key(i) : b.key(i - count)),
    keyBytes: (i) => (i < count ? a.keyBytes(i) : b.keyBytes(i - count)),
    valueBytes: (i) => (i < count ? a.valueBytes(i) : b.valueBytes(i - count)),
    isBucket: (i) => (i < count ? a.isBucket(i) : b.isBucket(i - count)),
    write: (i, target, at) => (i < count ? a.write(i, target, at) : b.write(i - count, target, at)),
  };
}

export function itemBytes(items: Items, i: number): number {
  return elementBytes + items.keyBytes(i) + items.valueBytes(i);
}

/** A page of a bucket's tree, as a writer remembers it. */
export interface TreeNode extends Extent {
  /** Its first and last key; empty in an empty leaf. A branch knows only the first. */
  readonly key: string;
  readonly lastKey: string;
  readonly used: number;
  /** Empty for a leaf. */
  readonly children: readonly TreeNode[];
  isGivenUp: boolean;
}

export const noChildren: readonly TreeNode[] = [];

/** A page that is about to be written, with the elements `from..to - 1`. */
interface Planned extends Extent {
  readonly from: number;
  readonly to: number;
  readonly used: number;
}

/** Fills a page, which begins at `start` in the memory of all that are written together. */
type Fill = (memory: Buffer, planned: Planned, start: number) => void;

/**
 * An import fills a log's leaves to this size, which wastes less than single pages do. bbolt splits
 * such a leaf into half-empty pages when it first changes it, but a log changes only at its ends.
 */
const bulkLeafBytes = 32 * 1024;

export interface LeafShape {
  /** Only for a log. The leaves are large, and go to the end of the file. */
  readonly bulk: boolean;
  /** A leaf takes this many items even if it then overflows; 1 if absent. */
  readonly minItems?: number;
}

/** The leaves of `bbolt.Compact`, for a bucket that is written to anywhere. */
export const compactLeaves: LeafShape = { bulk: false, minItems: 2 };

/** Divides the items among one leaf or more. */
function cutLeaves(
  items: Items,
  { bulk, minItems = 1, pageSize }: LeafShape & { readonly pageSize: number },
): Omit<Planned, 'page'>[] {
  const room = bulk ? Math.max(bulkLeafBytes, pageSize) : pageSize;
  const leaves: Omit<Planned, 'page'>[] = [];
  let to = 0;
  do {
    const from = to;
    let used = pageHeaderBytes;
    for (; to < items.count; to += 1) {
      const bytes = itemBytes(items, to);
      if (to - from >= minItems && used + bytes > room) break;
      used += bytes;
    }
    leaves.push({ from, to, used, pages: Math.ceil(used / pageSize) });
  } while (to < items.count);
  return leaves;
}

/**
 * At least a child's share of all branches above it. A branch has two children or more, so a long
 * key recurs on many levels, and its branches overflow into pages that are partly empty.
 */
function branchBytes(keyBytes: number, pageSize: number): number {
  const bytes = elementBytes + keyBytes;
  const children = Math.max(2, Math.floor((pageSize - pageHeaderBytes) / bytes));
  const pages = Math.ceil((pageHeaderBytes + children * bytes) / pageSize);
  return Math.max(2 * bytes, Math.ceil((pages * pageSize) / (children - 1)));
}

/** The bytes of the items' leaves, and of their share of the branches. */
export function treeBytes(items: Items, shape: LeafShape & { readonly pageSize: number }): number {
  if (items.count === 0) return 0;
  return cutLeaves(items, shape).reduce(
    (sum, { from, pages }) =>
      sum + pages * shape.pageSize + branchBytes(items.keyBytes(from), shape.pageSize),
    0,
  );
}

/** From this count on, a freelist states its length in its first element. */
const longList = 0xffff;

export class PageWriter {
  readonly pageSize: number;
  readonly #output: WriteBehind;
  readonly #free: FreePages;

  constructor(parts: { output: WriteBehind; free: FreePages; pageSize: number }) {
    this.pageSize = parts.pageSize;
    this.#output = parts.output;
    this.#free = parts.free;
  }

  /** One leaf at least. */
  async leaves(items: Items, shape: LeafShape): Promise<TreeNode[]> {
    const plan: Planned[] = cutLeaves(items, { ...shape, pageSize: this.pageSize }).map((leaf) =>
      Object.assign(leaf, this.#extent(leaf.used, shape.bulk)),
    );
    await this.#write(plan, PageFlag.leaf, (memory, { from, to }, start) => {
      let element = start + pageHeaderBytes;
      let at = element + (to - from) * elementBytes;
      for (let i = from; i < to; i += 1, element += elementBytes) {
        const keyBytes = items.keyBytes(i);
        const valueBytes = items.valueBytes(i);
        writeLE(memory, items.isBucket(i) ? bucketFlag : 0, element);
        writeLE(memory, at - element, element + 4);
        writeLE(memory, keyBytes, element + 8);
        writeLE(memory, valueBytes, element + 12);
        items.write(i, memory, at);
        at += keyBytes + valueBytes;
      }
    });
    return plan.map(({ from, to, page, pages, used }) => {
      const [key, lastKey] = to > from ? [items.key(from), items.key(to - 1)] : ['', ''];
      return { page, pages, key, lastKey, used, children: noChildren, isGivenUp: false };
    });
  }

  /** Parents for two children or more. bbolt asserts that no branch has only one. */
  async branches(children: readonly TreeNode[]): Promise<TreeNode[]> {
    const child = (i: number) => children[i] as TreeNode;
    const plan: Planned[] = [];
    for (let from = 0; from < children.length; from = plan.at(-1)?.to ?? Infinity) {
      const bytesTo = (end: number) =>
        children
          .slice(from, end)
          .reduce((sum, { key }) => sum + elementBytes + key.length, pageHeaderBytes);
      let [to, used] = [from + 2, bytesTo(from + 2)];
      for (; to < children.length; to += 1) {
        used += elementBytes + child(to).key.length;
        if (used > this.pageSize) break;
      }
      if (to === children.length - 1) to += to - from > 2 ? -1 : 1;
      plan.push({ from, to, used: bytesTo(to), ...this.#extent(bytesTo(to), false) });
    }
    await this.#write(plan, PageFlag.branch, (bytes, { from, to }, start) => {
      let element = start + pageHeaderBytes;
      let at = element + (to - from) * elementBytes;
      for (let i = from; i < to; i += 1, element += elementBytes) {
        writeLE(bytes, at - element, element);
        writeLE(bytes, child(i).key.length, element + 4);
        writePageId(bytes, element + 8, child(i).page);
        at += bytes.write(child(i).key, at, 'latin1');
      }
    });
    return plan.map(({ from, to, page, pages, used }) => {
      const { key } = child(from);
      const own = children.slice(from, to);
      return { page, pages, key, lastKey: '', used, children: own, isGivenUp: false };
    });
  }

  /** Lists the free pages. It must be the last thing that a transaction writes. */
  async freelist(): Promise<Extent> {
    const extent = this.#extent(pageHeaderBytes + 8 * (this.#free.listed + 1), false);
    const ids = this.#free.list();
    const numbers = ids.length < longList ? ids : [ids.length].concat(ids);
    const used = pageHeaderBytes + 8 * numbers.length;
    const planned = { ...extent, from: 0, to: Math.min(ids.length, longList), used };
    await this.#write([planned], PageFlag.freelist, (bytes, _, start) => {
      for (const [i, id] of numbers.entries())
        writePageId(bytes, start + pageHeaderBytes + 8 * i, id);
    });
    return extent;
  }

  #extent(bytes: number, atEnd: boolean): Extent {
    const pages = Math.ceil(bytes / this.pageSize);
    return { page: atEnd ? this.#free.grow(pages) : this.#free.allocate(pages), pages };
  }

  async #write(plan: readonly Planned[], flags: number, fill: Fill): Promise<void> {
    const { pageSize } = this;
    const total = plan.reduce((sum, { pages }) => sum + pages, 0);
    const memory = await this.#output.memory(total * pageSize);
    const parts: FilePart[] = [];
    let [at, runStart] = [0, 0];
    for (const [i, planned] of plan.entries()) {
      const { page, pages, from, to, used } = planned;
      const start = at;
      at += pages * pageSize;
      writePageHeader(memory, start, { page, flags, count: to - from, pages });
      fill(memory, planned, start);
      memory.fill(0, start + used, at);
      if (plan[i + 1]?.page === page + pages) continue;
      const position = (page + pages) * pageSize - (at - runStart);
      parts.push({ bytes: memory.subarray(runStart, at), position });
      runStart = at;
    }
    this.#output.write(parts);
  }
}
