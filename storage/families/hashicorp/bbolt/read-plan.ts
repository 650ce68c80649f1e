/**
 * Chooses how to read the leaves of a bbolt file. After random writes, neighbors by key are far
 * apart, and each leaf that is not cached costs a read. In the order of the file, they share reads.
 * The choice rests on a sample, and affects only the speed.
 */
import { hasCode } from '../../../../core/errors.ts';
import type { RewriteWork } from '../../../external-database.ts';
import { cloudDisk, diskMs, fetchedBytes, type DiskWork } from '../../../os/disk-reads.ts';
import type { BoltFile, Bucket } from './bolt-file.ts';
import { maxSkippedPages } from './page-reader.ts';
import { childOf, type TreePage } from './pages.ts';

/** A lower tree has at most a few hundred leaves. */
export const minSortedHeight = 2;

/** This many leaves take 15 MB to sort. A larger tree takes several passes through the file. */
export const leavesPerPass = 2 ** 20;

const samples = 32;
const widestGap = 16;

/** For the error of the sample, and for the room that a copy leaves in its pages. */
const sizeMargin = 1.25;

/** File order costs processor time too, so it must save at least a fifth. */
const worthwhile = 0.8;

export interface ReadPlan extends RewriteWork {
  /** In file order, a read spans up to this many unwanted pages. */
  readonly gap: number;
  /** The average. */
  readonly leafBytes: number;
  readonly provesInFileOrder: boolean;
}

/** Estimates for the tallest bucket. All but `leaves` and `branches` are averages for a leaf. */
interface Layout {
  leaves: number;
  branches: number;
  pages: number;
  bytes: number;
  /** The share that is far from its neighbor by key, and the share that is not cached. */
  scattered: number;
  cold: number;
}

/** Null if the file is small, or is not on a disk. A walk reports any damage. */
export async function planReads(file: BoltFile): Promise<ReadPlan | null> {
  const layout = await sampleLayout(file).catch((error: unknown) => {
    if (hasCode(error, 'data.corrupt')) return null;
    throw error;
  });
  if (layout === null) return null;
  const { leaves, branches, pages, bytes, scattered, cold } = layout;
  const byKey = {
    requests: cold * (branches + leaves * scattered),
    bytes: cold * (branches + leaves * pages) * file.meta.pageSize,
  };
  const { gap, work: inFileOrder } = bestGap(file, layout);
  const spilled = { ...inFileOrder, bytes: inFileOrder.bytes + cold * leaves * bytes };
  const pays = (work: DiskWork): boolean => ms(work) < worthwhile * ms(byKey);
  const scratch = {
    bytes: Math.ceil(sizeMargin * Math.min(leaves, leavesPerPass) * bytes),
    copyBytes: Math.ceil(sizeMargin * leaves * bytes),
    copy: spilled,
  };
  return {
    gap,
    leafBytes: bytes,
    coldShare: cold,
    copy: byKey,
    scratch: pays(spilled) ? scratch : null,
    provesInFileOrder: pays(inFileOrder),
    proof: pays(inFileOrder) ? inFileOrder : byKey,
  };
}

function ms(work: DiskWork): number {
  return diskMs(work, cloudDisk);
}

/** Assumes that the leaves of a pass are spread evenly. The pages between them are not cached. */
function bestGap({ meta }: BoltFile, layout: Layout): { gap: number; work: DiskWork } {
  const { leaves, branches, pages, cold } = layout;
  const perPass = Math.min(leaves, leavesPerPass);
  const unwanted = Math.max(0, meta.pages - perPass * pages);
  const isUnwanted = unwanted / (unwanted + perPass);
  let skipped = 0;
  const choices = Array.from({ length: widestGap + 1 }, (_, gap) => {
    skipped += gap * (1 - isUnwanted) * isUnwanted ** gap;
    const requests = cold * branches + leaves * isUnwanted ** (gap + 1);
    return { gap, work: { requests, bytes: leaves * (cold * pages + skipped) * meta.pageSize } };
  });
  return choices.reduce((best, one) => (ms(one.work) < ms(best.work) ? one : best));
}

/** The paths are random, because an earlier sample has brought its own leaves into the cache. */
async function sampleLayout(file: BoltFile): Promise<Layout | null> {
  if (file.handle.descriptor === undefined) return null;
  const tree = tallest([...(await file.buckets()).values()]);
  if (tree === undefined || tree.height < minSortedHeight) return null;
  const root = await file.pages.node(tree.root);
  const sum: Layout = { leaves: 0, branches: 0, pages: 0, bytes: 0, scattered: 0, cold: 0 };
  for (let n = 0; n < samples; n += 1) {
    let [parent, weight] = [root, root.count / samples];
    let page = childOf(root, Math.floor((n + Math.random()) * weight));
    for (let height = tree.height; height > 1; height -= 1) {
      parent = await file.pages.node(page);
      if (parent.isLeaf) return null;
      sum.branches += weight;
      weight *= parent.count;
      page = childOf(parent, Math.floor(Math.random() * parent.count));
    }
    const before = fetchedBytes();
    const leaf = await file.pages.node(page);
    sum.cold += fetchedBytes() > before ? weight : 0;
    sum.leaves += weight;
    sum.pages += weight * leaf.pages;
    sum.bytes += weight * leaf.used;
    sum.scattered += weight * scatteredShare(parent, leaf.pages);
  }
  for (const name of ['pages', 'bytes', 'scattered', 'cold'] as const) sum[name] /= sum.leaves;
  return sum;
}

function tallest(buckets: readonly Bucket[]): { root: number; height: number } | undefined {
  return buckets.filter((one) => 'root' in one).toSorted((a, b) => b.height - a.height)[0];
}

function scatteredShare(parent: TreePage, leafPages: number): number {
  let far = 1;
  for (let i = 1; i < parent.count; i += 1) {
    const distance = childOf(parent, i) - childOf(parent, i - 1);
    if (distance < 0 || distance > leafPages + maxSkippedPages) far += 1;
  }
  return far / parent.count;
}
