/**
 * Estimates the bytes that a walk of a bbolt file reads, to show its progress. It reads only evenly
 * spread leaves, because the server is down meanwhile, and so may miss a few large values.
 */
import type { BoltFile } from './bolt-file.ts';
import { hasOwnPages } from './live-bytes.ts';
import { childOf, itemOf, readPageId } from './pages.ts';

/** About this many leaves are read. */
const samples = 128;

/** Ends the descent in a damaged file, whose pages may form a cycle. */
const maxDepth = 16;

/** @throws `data.corrupt` */
export function sampledBytes({ pages, meta }: BoltFile): Promise<number> {
  const below = async (page: number, { budget = samples, depth = 0 } = {}): Promise<number> => {
    const node = await pages.node(page);
    const indexes = Array.from({ length: depth < maxDepth ? node.count : 0 }, (_, i) => i);
    const children = node.isLeaf
      ? indexes
          .map((i) => itemOf(node, i))
          .filter(hasOwnPages)
          .map(({ value }) => readPageId(value, 0))
      : indexes.map((i) => childOf(node, i));
    const stride = Math.ceil(children.length / budget);
    const chosen = children.filter((_, i) => i % stride === stride >> 1);
    const each = { budget: Math.floor(budget / chosen.length), depth: depth + 1 };
    let bytes = node.isLeaf ? node.used : 0;
    for (const child of chosen)
      bytes += ((await below(child, each)) * children.length) / chosen.length;
    return Math.round(bytes);
  };
  return below(meta.root);
}
