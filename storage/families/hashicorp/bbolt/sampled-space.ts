/**
 * Estimates what live-bytes.ts measures, from evenly spread paths through the trees. The file may
 * be in use, so each path begins at the newest root, and is left out if a page of it was reused.
 */
import type { DatabaseSpace } from '../../../external-database.ts';
import { BoltFile } from './bolt-file.ts';
import { hasOwnPages, spaceOf } from './live-bytes.ts';
import { compactLeaves, itemsOf, treeBytes } from './page-writer.ts';
import { childOf, itemsIn, keyOf, readPageId, type Item, type TreePage } from './pages.ts';

const paths = 512;

/** Ends a path in a damaged file, whose pages may form a cycle. */
const maxSteps = 128;

/** The items of this many bytes of leaves show how tightly a copy packs them. */
const packedSampleBytes = 4 * 1024 * 1024;

interface Sampled {
  readonly leaf: TreePage;
  /** The number of leaves that it stands for. */
  readonly weight: number;
}

/** @throws `data.corrupt` if most paths fail */
export async function sampledSpace({ handle, pages, meta }: BoltFile): Promise<DatabaseSpace> {
  const sum = { paths: 0, used: 0, pages: 0 };
  const kept = { items: [] as Item[], used: 0 };
  for (let n = 0, failures = 0; n < paths; n += 1) {
    try {
      const found = await leavesOnPath(await BoltFile.of(handle, pages.path), (n + 0.5) / paths);
      for (const { leaf, weight } of found) {
        sum.used += weight * leaf.used;
        sum.pages += weight * leaf.pages;
      }
      sum.paths += 1;
      const { leaf } = found.at(-1) as Sampled;
      if (kept.used > packedSampleBytes) continue;
      for (const item of itemsIn(leaf)) kept.items.push(item);
      kept.used += leaf.used;
    } catch (error) {
      if ((failures += 1) > paths / 2) throw error;
    }
  }
  const { pageSize } = meta;
  const growth = treeBytes(itemsOf(kept.items), { ...compactLeaves, pageSize }) / kept.used;
  const packed = Math.ceil((growth * sum.used) / sum.paths);
  return spaceOf({ packed, inUse: Math.ceil((pageSize * sum.pages) / sum.paths) });
}

/** A leaf for each bucket on the way. @param place from 0 for the first key to 1 after the last */
async function leavesOnPath({ pages, meta }: BoltFile, place: number): Promise<Sampled[]> {
  const found: Sampled[] = [];
  let [node, weight, rest] = [await pages.node(meta.root), 1, place];
  for (let step = 0; step < maxSteps; step += 1) {
    const buckets = node.isLeaf ? itemsIn(node).filter(hasOwnPages) : null;
    if (buckets !== null) found.push({ leaf: node, weight });
    const count = buckets?.length ?? node.count;
    if (count === 0) return found;
    const i = Math.floor(rest * count);
    // The golden ratio spreads the choices below, also where few paths share a node.
    [weight, rest] = [weight * count, (rest * count + i * 0.618_034) % 1];
    const bucket = buckets?.[i];
    const child = await pages.node(bucket ? readPageId(bucket.value, 0) : childOf(node, i));
    if (!bucket && (child.count === 0 || keyOf(child, 0) !== keyOf(node, i)))
      throw pages.damaged(child.page, `page ${child.page} does not belong below its parent`);
    node = child;
  }
  throw pages.damaged(meta.root, 'its pages form a cycle');
}
