/**
 * Finds the parts of a bbolt file that neither meta page reaches (SPACE-5). The older transaction
 * is kept too, because bbolt falls back to it if the newer meta page is ever damaged.
 */
import { fail, hasCode } from '../../../../core/errors.ts';
import type { Pace } from '../../../external-database.ts';
import type { ByteRange } from '../../../files/file-layer.ts';
import { readAt } from '../../../files/read-at.ts';
import type { BoltFile, Bucket } from '../bbolt/bolt-file.ts';
import { maxBucketDepth } from '../bbolt/bucket-walk.ts';
import type { Extent } from '../bbolt/free-pages.ts';
import { listedPages } from '../bbolt/freelist.ts';
import { hasOwnPages } from '../bbolt/live-bytes.ts';
import {
  childOf,
  decodeMeta,
  isBucket,
  itemOf,
  metaBytes,
  readPageId,
  type BoltMeta,
  type TreePage,
} from '../bbolt/pages.ts';

export interface PageSurvey {
  /** In ascending order. */
  readonly holes: ByteRange[];
  /** The bytes that either transaction reaches, and those that only the older one reaches. */
  readonly keptBytes: number;
  readonly olderBytes: number;
}

/** Walks both trees. @throws `data.corrupt`; `trim.failed` for a flaw that bbolt tolerates */
export async function surveyPages(file: BoltFile, pace: Pace): Promise<PageSurvey> {
  const { meta, pages, handle } = file;
  const older = await otherMeta(file);
  if (pages.pages < meta.pages) throw pages.damaged(pages.pages, 'it ends before its last page');
  // One byte for each page: 1 if it is kept. A failed commit may have written past the last page.
  const kept = Buffer.alloc(Math.floor((await handle.size()) / meta.pageSize)).fill(1, 0, 2);
  await keepNewer(file, kept, pace);
  const countKept = (): number => kept.reduce((sum, one) => sum + one, 0) * meta.pageSize;
  const newerBytes = countKept();
  await keepOlder(file, kept, older);
  const keptBytes = countKept();
  const ranges: ByteRange[] = [];
  for (let page = kept.indexOf(0); page >= 0;) {
    const next = kept.indexOf(1, page);
    const end = next < 0 ? kept.length : next;
    ranges.push({ start: page * meta.pageSize, end: end * meta.pageSize });
    page = kept.indexOf(0, end);
  }
  return { holes: ranges, keptBytes, olderBytes: keptBytes - newerBytes };
}

function toleratedFlaw(path: string, flaw: string): Error {
  const reason = `${flaw}, so its free pages are not known for certain; nothing has changed, and the server may still start on this file`;
  return fail('trim.failed', { path, reason });
}

async function otherMeta({ handle, meta, pages, hasInvalidMeta }: BoltFile): Promise<BoltMeta> {
  for (const position of hasInvalidMeta ? [] : [0, meta.pageSize]) {
    const found = decodeMeta(await readAt(handle, Buffer.alloc(metaBytes), position));
    if (found !== null && found.txid !== meta.txid) return found;
  }
  throw toleratedFlaw(pages.path, 'one of its meta pages is invalid');
}

async function keepNewer(file: BoltFile, kept: Buffer, pace: Pace): Promise<void> {
  const keep = ({ page, pages }: Extent): void => {
    if (kept.subarray(page, page + pages).includes(1))
      throw file.pages.damaged(page, `page ${page} is used twice`);
    kept.fill(1, page, page + pages);
  };
  const keepBucket = async (bucket: Bucket, depth: number): Promise<void> => {
    if (depth > maxBucketDepth) throw file.pages.damaged(0, 'its buckets are nested too deep');
    for await (const leaves of file.leaves(bucket, { branch: keep })) {
      for (const leaf of leaves) keep(leaf);
      for (const value of leaves.flatMap(bucketsIn))
        await keepBucket(await file.bucketIn(value), depth + 1);
      await pace(leaves.reduce((sum, { used }) => sum + used, 0));
    }
  };
  await keepBucket(await file.rootBucket(), 1);
  const { freelist: page } = file.meta;
  if (page === null) return;
  const freelist = { page, pages: await file.pages.freelistPages(page) };
  keep(freelist);
  await requireFree(file, kept, freelist);
}

/**
 * Compares the walk with the stored freelist. The stored freelist is bbolt's own opinion, and must
 * agree with the walk.
 */
async function requireFree(file: BoltFile, kept: Buffer, { page, pages }: Extent): Promise<void> {
  const known = Buffer.from(kept.subarray(0, file.meta.pages));
  for (const listed of await listedPages(file, { page, pages })) {
    if (known[listed] !== 0)
      throw file.pages.damaged(page, `its freelist has page ${listed}, which is not free`);
    known[listed] = 1;
  }
  // Damage may have cut such a page off its tree, and a repair would need it.
  const lost = known.indexOf(0);
  if (lost >= 0) throw toleratedFlaw(file.pages.path, `page ${lost} is neither in use nor free`);
}

/**
 * Keeps the pages of the older transaction. An unfinished commit may have overwritten any page that
 * only this transaction has.
 */
async function keepOlder({ pages }: BoltFile, kept: Buffer, meta: BoltMeta): Promise<void> {
  const waiting = [meta.root];
  for (let page = waiting.pop(); page !== undefined; page = waiting.pop()) {
    // Pages are copied on write, so all below a shared page is shared too.
    const node = kept[page] === 0 ? await pages.node(page).catch(nullIfDamaged) : null;
    if (node === null) continue;
    kept.fill(1, page, page + node.pages);
    if (node.isLeaf) for (const value of bucketsIn(node)) waiting.push(readPageId(value, 0));
    else for (let i = 0; i < node.count; i += 1) waiting.push(childOf(node, i));
  }
  if (meta.freelist === null) return;
  const length = await pages.freelistPages(meta.freelist).catch(nullIfDamaged);
  if (length !== null) kept.fill(1, meta.freelist, meta.freelist + length);
}

function nullIfDamaged(error: unknown): null {
  if (hasCode(error, 'data.corrupt')) return null;
  throw error;
}

/** The values of the leaf's buckets, except for inline ones. */
function bucketsIn(leaf: TreePage): Buffer[] {
  const values: Buffer[] = [];
  for (let i = 0; i < leaf.count; i += 1) {
    if (isBucket(leaf, i) && hasOwnPages(itemOf(leaf, i))) values.push(itemOf(leaf, i).value);
  }
  return values;
}
