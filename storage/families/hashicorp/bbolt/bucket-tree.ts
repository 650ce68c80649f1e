/**
 * The copy-on-write B+ tree of one bucket. A Raft log changes only at its ends, and the other
 * buckets are small enough to be replaced whole. So the tree is kept as one list of nodes for each
 * height, and a transaction writes new nodes only at the two ends of each list.
 */
import type { BoltFile, Bucket } from './bolt-file.ts';
import type { Extent } from './free-pages.ts';
import {
  itemBytes,
  itemsOf,
  joinItems,
  noChildren,
  type Items,
  type PageWriter,
  type TreeNode,
} from './page-writer.ts';
import { itemsIn, keyOf, type Item, type TreePage } from './pages.ts';

/** What a tree needs from the transaction in progress. */
export interface TreePages {
  readonly writer: PageWriter;
  /** Also a leaf that this transaction has written. */
  read(page: number): Promise<TreePage>;
  giveUp(extent: Extent): void;
}

export class BucketTree {
  readonly #pages: TreePages;
  /** The leaves come first. Until {@link finish}, only they are up to date. */
  #levels: [TreeNode[], ...TreeNode[][]] = [[]];

  constructor(pages: TreePages) {
    this.#pages = pages;
  }

  /** Reads every page of a bucket that is on disk, and passes each to `claim`. */
  async load(
    file: BoltFile,
    bucket: Extract<Bucket, { root: number }>,
    claim: (extent: Extent) => void,
  ): Promise<void> {
    const branches: { node: TreeNode; count: number }[][] = [];
    const nodeOf = (found: TreePage): TreeNode => {
      const { page, pages, used, count } = found;
      claim(found);
      const [key, lastKey] = count > 0 ? [keyOf(found, 0), keyOf(found, count - 1)] : ['', ''];
      return { page, pages, used, key, lastKey, children: noChildren, isGivenUp: false };
    };
    const branch = (found: TreePage, height: number) => {
      (branches[height - 1] ??= []).push({ node: nodeOf(found), count: found.count });
    };
    for await (const leaves of file.leaves(bucket, { branch })) {
      for (const leaf of leaves) this.#levels[0].push(nodeOf(leaf));
    }
    for (const [height, level] of branches.entries()) {
      const below = this.#levels[height] ?? [];
      let at = 0;
      this.#levels.push(
        level.map(({ node, count }) => ({ ...node, children: below.slice(at, (at += count)) })),
      );
    }
  }

  clear(): void {
    for (const level of this.#levels) this.#giveUp(level);
    this.#levels = [[]];
  }

  async replace(items: readonly Item[]): Promise<void> {
    this.clear();
    if (items.length > 0) await this.append(itemsOf(items), { bulk: false });
  }

  /** Removes every key outside `from..to`. */
  async keep(from: string, to: string): Promise<void> {
    const leaves = this.#levels[0];
    const start = leaves.findIndex(({ lastKey }) => lastKey >= from);
    const end = leaves.findLastIndex(({ key }) => key <= to) + 1;
    if (start < 0 || end <= start) return this.clear();
    this.#giveUp(leaves.splice(end));
    this.#giveUp(leaves.splice(0, start));
    const rest = async (leaf: TreeNode) => {
      const kept = (await this.#take(leaf)).filter(({ key }) => key >= from && key <= to);
      return kept.length === 0 ? [] : this.#pages.writer.leaves(itemsOf(kept), { bulk: false });
    };
    const first = leaves[0];
    if (first !== undefined && first.key < from) leaves.splice(0, 1, ...(await rest(first)));
    const last = leaves.at(-1);
    if (last !== undefined && last.lastKey > to) leaves.splice(-1, 1, ...(await rest(last)));
  }

  /** The keys must be above all that the tree has. */
  async append(items: Items, how: { readonly bulk: boolean }): Promise<void> {
    const { writer } = this.#pages;
    const leaves = this.#levels[0];
    const last = leaves.at(-1);
    let all = items;
    if (last?.key === '' || (last && last.used + itemBytes(items, 0) <= writer.pageSize)) {
      leaves.pop();
      all = joinItems(itemsOf(await this.#take(last)), items);
    }
    for (const leaf of await writer.leaves(all, how)) leaves.push(leaf);
  }

  /** Writes the branches above the leaves that have changed. */
  async finish(): Promise<Extract<Bucket, { root: number }>> {
    const levels = this.#levels;
    if (levels[0].length === 0) {
      levels[0] = await this.#pages.writer.leaves(itemsOf([]), { bulk: false });
    }
    for (let height = 0; ; height += 1) {
      const children = levels[height] ?? [];
      const [root, sibling] = children;
      if (root !== undefined && sibling === undefined) {
        for (const level of levels.splice(height + 1)) this.#giveUp(level);
        return { root: root.page, height };
      }
      levels[height + 1] = await this.#parentsOf(children, levels[height + 1] ?? []);
    }
  }

  /** Keeps the former parents in the middle, whose children are unchanged. */
  async #parentsOf(children: readonly TreeNode[], former: TreeNode[]): Promise<TreeNode[]> {
    const isIntact = ({ children: own }: TreeNode) => !own[0]?.isGivenUp && !own.at(-1)?.isGivenUp;
    let start = former.findIndex(isIntact);
    let end = former.findLastIndex(isIntact) + 1;
    const head = () => children.indexOf(former[start]?.children[0] as TreeNode);
    const tail = () => children.lastIndexOf(former[end - 1]?.children.at(-1) as TreeNode) + 1;
    if (start >= 0) {
      // A single child cannot have a parent of its own, and new children fill up the last parent.
      const added = children.length - tail();
      if (head() === 1) start += 1;
      if (added === 1 || (added > 0 && end === former.length)) end -= 1;
    }
    const { writer } = this.#pages;
    if (start < 0 || end <= start) {
      this.#giveUp(former);
      return writer.branches(children);
    }
    const [before, after] = [children.slice(0, head()), children.slice(tail())];
    this.#giveUp(former.splice(end));
    this.#giveUp(former.splice(0, start));
    if (after.length > 0) for (const parent of await writer.branches(after)) former.push(parent);
    return before.length > 0 ? (await writer.branches(before)).concat(former) : former;
  }

  /** Gives up a leaf, and returns its items. */
  async #take(leaf: TreeNode): Promise<Item[]> {
    const found = await this.#pages.read(leaf.page);
    this.#giveUp([leaf]);
    return itemsIn(found);
  }

  #giveUp(nodes: readonly TreeNode[]): void {
    for (const node of nodes) {
      node.isGivenUp = true;
      this.#pages.giveUp(node);
    }
  }
}
