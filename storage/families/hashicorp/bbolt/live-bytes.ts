/**
 * Measures what any bbolt file would take after a rewrite, by reading every page in use. A sample
 * would miss a few large values, and Vault stores no list of free pages. The file may be in use: at
 * a page that has been reused since its parent was read, the walk continues from the newest root. A
 * root has no parent to check it against. Only the roots of the top buckets, which are all that
 * Vault and raft-boltdb have, are safe from reuse (frozen-file.ts).
 */
import { hasCode } from '../../../../core/errors.ts';
import type { DatabaseSpace } from '../../../external-database.ts';
import { BoltFile, type Bucket } from './bolt-file.ts';
import { maxBucketDepth } from './bucket-walk.ts';
import { frozenView } from './frozen-file.ts';
import type { PageList } from './page-list.ts';
import { compactLeaves, itemsOf, treeBytes } from './page-writer.ts';
import { childOf, itemsIn, keyOf, readPageId, type Item, type TreePage } from './pages.ts';

/** How often the walk tries to continue reading from the same key. */
const attempts = 20;

/** Two meta pages and the list of free pages. */
const fixedPages = 3;

/** A half-full branch leads to 20 leaves, if keys are as long as those of Vault. */
const branchShare = 1 / 20;

/** @throws `data.corrupt` */
export async function liveBytes(file: BoltFile): Promise<number> {
  return (await measureBolt(file)).liveBytes;
}

/** @param list gets each page that is read @throws `data.corrupt` */
export async function measureBolt(file: BoltFile, list?: PageList): Promise<DatabaseSpace> {
  return spaceOf(await measurePages(file, list));
}

/**
 * Computes the space from the bytes after a rewrite (`packed`) and the bytes of the present leaves
 * (`inUse`).
 */
export function spaceOf({ packed, inUse }: { packed: number; inUse: number }): DatabaseSpace {
  // bbolt splits a full page in half, so writes at most double the packed pages.
  return { liveBytes: packed, refilledBytes: Math.max(0, Math.min(packed, inUse - packed)) };
}

/**
 * Estimates the bytes of the pages that are not free.
 * @throws `data.corrupt`
 */
export async function occupiedBytes(file: BoltFile): Promise<number> {
  const { inUse } = await measurePages(file);
  return Math.ceil(inUse * (1 + branchShare)) + fixedPages * file.meta.pageSize;
}

/** Returns the bytes after a rewrite (`packed`) and the bytes of the present leaves (`inUse`). */
async function measurePages(
  file: BoltFile,
  list?: PageList,
): Promise<{ packed: number; inUse: number }> {
  const { pageSize } = file.meta;
  let [packed, inUse, pagesLeft] = [fixedPages * pageSize, 0, file.pages.pages];
  const add = async (names: readonly string[]): Promise<void> => {
    if (names.length >= maxBucketDepth || (pagesLeft -= 1) < 0) {
      throw file.pages.damaged(0, 'its buckets are nested too deep, or share pages');
    }
    // Add a page for the bucket's root, which may be nearly empty.
    packed += pageSize;
    for await (const { items, pages } of groupsOf(file, names, list)) {
      packed += treeBytes(itemsOf(items), { ...compactLeaves, pageSize });
      inUse += pages * pageSize;
      for (const { key } of items.filter(hasOwnPages)) await add([...names, key]);
    }
  };
  await add([]);
  return { packed, inUse };
}

/** An inline bucket is counted with its parent's leaf. */
export function hasOwnPages({ isBucket, value }: Item): boolean {
  return isBucket === true && value.length >= 8 && readPageId(value, 0) !== 0;
}

/**
 * Yields each item of a bucket once.
 * @param names the names of the buckets that lead to this bucket
 */
async function* groupsOf(
  { handle, pages: { path } }: BoltFile,
  names: readonly string[],
  list?: PageList,
) {
  let last = '';
  for (let failures = 0; ;) {
    try {
      const file = await BoltFile.of(await frozenView(handle, path), path);
      list?.record(file);
      for await (const leaves of checkedLeaves(file, await bucketAt(file, names), last)) {
        const items = leaves.flatMap(itemsIn).filter(({ key }) => key > last);
        const end = items.at(-1);
        if (end === undefined) continue;
        [last, failures] = [end.key, 0];
        yield { items, pages: leaves.reduce((sum, { pages }) => sum + pages, 0) };
      }
      return;
    } catch (error) {
      if (!hasCode(error, 'data.corrupt') || (failures += 1) === attempts) throw error;
    }
  }
}

/** @throws `data.corrupt` at a page that does not begin with the key that its parent has for it */
async function* checkedLeaves(file: BoltFile, bucket: Bucket, from: string) {
  const firstKeys = new Map<number, string>();
  const check = (node: TreePage) => {
    const key = firstKeys.get(node.page);
    firstKeys.delete(node.page);
    if (key === undefined || (node.count > 0 && keyOf(node, 0) === key)) return;
    throw file.pages.damaged(node.page, `page ${node.page} does not belong below its parent`);
  };
  const branch = (node: TreePage) => {
    check(node);
    for (let i = 0; i < node.count; i += 1) {
      const child = childOf(node, i);
      if (firstKeys.has(child)) throw file.pages.damaged(child, `page ${child} is used twice`);
      firstKeys.set(child, keyOf(node, i));
    }
  };
  for await (const leaves of file.leaves(bucket, { from, branch })) {
    for (const leaf of leaves) check(leaf);
    yield leaves;
  }
}

async function bucketAt(file: BoltFile, names: readonly string[]): Promise<Bucket> {
  let bucket = await file.rootBucket();
  for (const name of names) {
    let found: Item | undefined;
    for await (const leaves of file.leaves(bucket, { from: name, to: name })) {
      found = leaves.flatMap(itemsIn).find(({ key }) => key === name);
    }
    if (found === undefined) throw file.pages.damaged(0, 'a bucket is missing');
    bucket = await file.bucketIn(found.value);
  }
  return bucket;
}
