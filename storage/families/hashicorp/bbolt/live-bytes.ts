/**
 * Estimates the size that any bbolt file would have after a rewrite, from a sample of its leaves.
 * The list of free pages cannot tell, because Vault does not store it. The file may be in use: a
 * page that has been reused since its parent was read is looked up again from the newest root.
 */
import { hasCode } from '../../../../core/errors.ts';
import { BoltFile, childFor, type Bucket } from './bolt-file.ts';
import { maxBucketDepth } from './bucket-walk.ts';
import { packedBytes } from './page-writer.ts';
import { childOf, isBucket, itemOf, keyOf, type TreePage } from './pages.ts';

const sampledLeaves = 8192;
const attempts = 20;
/** For branches, and for items of unequal size. */
const overhead = 1.05;

/** A node by its place in the file, which outlasts its page. */
interface Place {
  /** The names of the buckets that lead to it. */
  readonly names: readonly string[];
  readonly key: string;
  /** The root of a bucket has 0. */
  readonly depth: number;
}

/** @throws `data.corrupt` */
export async function liveBytes(file: BoltFile): Promise<number> {
  const place = { names: [], key: '', depth: 0 };
  const bytes = await bytesBelow(file, await lookUp(file, place), place, sampledLeaves);
  return Math.round(bytes * overhead) + 8 * file.meta.pageSize;
}

async function bytesBelow(
  file: BoltFile,
  node: TreePage,
  { names, depth }: Place,
  budget: number,
): Promise<number> {
  if (names.length >= maxBucketDepth || depth >= maxBucketDepth) {
    throw file.pages.damaged(node.page, `its buckets are nested more than ${maxBucketDepth} deep`);
  }
  const all = Array.from({ length: node.count }, (_, i) => i);
  const below = node.isLeaf ? all.filter((i) => isBucket(node, i)) : all;
  const sampled = Math.min(below.length, Math.ceil(budget));
  let bytes = 0;
  for (let n = 0; n < sampled; n += 1) {
    const i = below[Math.floor(((n + 0.5) * below.length) / sampled)] ?? 0;
    const key = keyOf(node, i);
    const place = node.isLeaf
      ? { names: [...names, key], key: '', depth: 0 }
      : { names, key, depth: depth + 1 };
    const known = node.isLeaf ? null : await childAt(file, node, i).catch(() => null);
    const child = known ?? (await lookUp(file, place));
    // An inline bucket has been counted with its parent's leaf.
    if (child.page !== 0) bytes += await bytesBelow(file, child, place, budget / sampled);
  }
  const items = node.isLeaf ? node.count : 0;
  const own = items && items * packedBytes(node.used / items, file.meta.pageSize);
  return own + (bytes * below.length) / Math.max(1, sampled);
}

async function childAt({ pages }: BoltFile, branch: TreePage, i: number): Promise<TreePage> {
  const child = await pages.node(childOf(branch, i));
  if (child.count > 0 && keyOf(child, 0) === keyOf(branch, i)) return child;
  throw pages.damaged(child.page, `page ${child.page} does not belong below page ${branch.page}`);
}

async function lookUp({ handle, pages }: BoltFile, place: Place): Promise<TreePage> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      const file = await BoltFile.of(handle, pages.path);
      let bucket = await file.rootBucket();
      for (const key of place.names) {
        const leaf = await descend(file, bucket, { key, depth: maxBucketDepth });
        const item = leaf.isLeaf && leaf.count > 0 ? itemOf(leaf, childFor(leaf, key)) : null;
        if (item?.key !== key) throw pages.damaged(leaf.page, 'a bucket is missing');
        bucket = await file.bucketIn(item.value);
      }
      return await descend(file, bucket, place);
    } catch (error) {
      if (!hasCode(error, 'data.corrupt') || attempt === attempts) throw error;
    }
  }
}

async function descend(file: BoltFile, bucket: Bucket, to: Omit<Place, 'names'>) {
  let node = 'leaf' in bucket ? bucket.leaf : await file.pages.node(bucket.root);
  for (let depth = 0; depth < to.depth && !node.isLeaf; depth += 1) {
    node = await childAt(file, node, childFor(node, to.key));
  }
  return node;
}
