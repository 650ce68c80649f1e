/** Reads a tree's branches first, and then its leaves in the order of the file (read-plan.ts). */
import type { Pace } from '../../../external-database.ts';
import type { PageReader } from './page-reader.ts';
import { childOf, type TreePage } from './pages.ts';
import { leavesPerPass } from './read-plan.ts';

/** How many branches are read at once. That is more reads than libuv has threads. */
const branchesAtOnce = 16;

export type NodeReader = Pick<PageReader, 'node' | 'damaged'>;

interface Descent {
  /** Called for each branch before its children. Leaves have height 0. */
  readonly seen: (branch: TreePage, height: number) => void;
  readonly pace: Pace;
}

/** The parents of the leaves, in the order of their keys. */
export function lowestBranches(
  reader: NodeReader,
  { root, height }: { readonly root: number; readonly height: number },
  descent: Descent,
): AsyncGenerator<TreePage> {
  return descend(reader, { pages: [root], height }, descent);
}

async function* descend(
  reader: NodeReader,
  { pages, height }: { readonly pages: readonly number[]; readonly height: number },
  descent: Descent,
): AsyncGenerator<TreePage> {
  for (let from = 0; from < pages.length; from += branchesAtOnce) {
    const some = pages.slice(from, from + branchesAtOnce);
    for (const branch of await Promise.all(some.map((page) => reader.node(page)))) {
      if (branch.isLeaf)
        throw reader.damaged(branch.page, `page ${branch.page} is a leaf among branches`);
      descent.seen(branch, height);
      if (height === 1) yield branch;
      else yield* descend(reader, { pages: childrenOf(branch), height: height - 1 }, descent);
    }
    await descent.pace(0);
  }
}

export function childrenOf(branch: TreePage): number[] {
  return Array.from({ length: branch.count }, (_, i) => childOf(branch, i));
}

/**
 * As {@link PageReader.leaves}, with the index of each leaf in `pages`.
 * @param pages at most {@link leavesPerPass}
 */
export async function* inFileOrder(
  reader: PageReader,
  pages: readonly number[],
  cold: { readonly gap: number },
): AsyncGenerator<{ readonly leaves: readonly TreePage[]; readonly places: readonly number[] }> {
  const order = Float64Array.from(pages, (page, place) => page * leavesPerPass + place);
  order.sort();
  let done = 0;
  for await (const leaves of reader.leaves(pagesOf(order), cold))
    yield { leaves, places: leaves.map(() => (order[done++] as number) % leavesPerPass) };
}

async function* pagesOf(order: Float64Array): AsyncGenerator<readonly number[]> {
  for (let from = 0; from < order.length; from += 1024)
    yield Array.from(order.subarray(from, from + 1024), (one) => Math.floor(one / leavesPerPass));
}
