/**
 * Reads the branches and leaves of a bbolt file, and checks their bounds. A leaf of raft-boltdb
 * holds only a few entries, so many leaves are fetched with one read where they lie close together.
 */
import { fail } from '../../../../core/errors.ts';
import { ownMemory } from '../../../bulk/buffer-pool.ts';
import { prefetch } from '../../../bulk/prefetch.ts';
import type { FileHandle } from '../../../files/file-layer.ts';
import { readCached, requestRange } from '../../../os/page-cache.ts';
import { readAt } from '../../../files/read-at.ts';
import { readLE } from '../words.ts';
import { bytesNeeded, PageFlag, pageHeaderBytes, readPageId, type TreePage } from './pages.ts';

/** bbolt does not split a leaf of up to four entries, however large they are. */
const maxNodeBytes = 320 * 1024 * 1024;

const windowBytes = 1024 * 1024;
/** Reading this many unwanted pages costs less than another read. */
export const maxSkippedPages = 4;
/** The leaves of random keys are scattered. From this many reads on, the cache is tried first. */
const minScatteredRuns = 8;
/** The rest of a longer leaf is read when its turn comes. */
const maxGuessedPages = 16;
/** From the cache, reading the few longest leaves again costs less than longer reads for all. */
const coveredShare = 0.95;

/** Leaves that were read together. Each lies at its start, and may be cut off at its end. */
interface Window {
  readonly bytes: Buffer;
  readonly pages: readonly number[];
  readonly places: ReadonlyMap<number, { readonly start: number; readonly run: Run }>;
}

/** Consecutive pages, and their place in a window's bytes. */
interface Run {
  readonly page: number;
  readonly start: number;
  end: number;
}

export class PageReader {
  readonly path: string;
  readonly pageSize: number;
  /** How many pages the file has. A writer raises it. */
  pages: number;
  /** Sees each node that is read, and may refuse it. */
  onNode: ((node: TreePage) => void) | undefined;
  readonly #file: FileHandle;

  constructor(file: FileHandle, of: { path: string; pageSize: number; pages: number }) {
    this.#file = file;
    this.path = of.path;
    this.pageSize = of.pageSize;
    this.pages = of.pages;
  }

  damaged(page: number, reason: string): Error {
    const offset = page < this.pages ? page * this.pageSize : 0;
    return fail('data.corrupt', { file: this.path, offset, reason });
  }

  async node(page: number): Promise<TreePage> {
    this.#requireInside(page, 1);
    for (let length = this.pageSize; ;) {
      const bytes = await this.#read(ownMemory(length), page);
      const node = this.#nodeIn(bytes, { page, start: 0, end: length });
      if (typeof node !== 'number') return node;
      length = node;
    }
  }

  /** How many pages the freelist at `page` takes. */
  async freelistPages(page: number): Promise<number> {
    this.#requireInside(page, 1);
    const header = await this.#read(Buffer.alloc(pageHeaderBytes), page);
    if (header.readUInt16LE(8) !== PageFlag.freelist) {
      throw this.damaged(page, `page ${page} is not a list of free pages`);
    }
    const pages = header.readUInt32LE(12) + 1;
    this.#requireInside(page, pages);
    return pages;
  }

  /** A leaf that has been read before, and copied to `bytes`. */
  leafIn(bytes: Buffer, at: { page: number; start: number; end: number }): TreePage {
    const node = this.#nodeIn(bytes, at);
    if (typeof node !== 'number') return this.#asLeaf(node);
    throw this.damaged(at.page, `page ${at.page} has changed since it was read`);
  }

  /**
   * The leaves in the given order, a group at a time. A group is valid until the next request.
   * @param cold for ascending pages that are not cached: how many unwanted ones a read may span
   */
  async *leaves(
    pages: AsyncIterable<readonly number[]>,
    cold?: { readonly gap: number },
  ): AsyncGenerator<readonly TreePage[]> {
    for await (const window of prefetch(this.#windows(pages, cold?.gap))) {
      let group: TreePage[] = [];
      for (const page of window.pages) {
        const { start, run } = window.places.get(page) as { start: number; run: Run };
        const node = this.#nodeIn(window.bytes, { page, start, end: run.end });
        group.push(this.#asLeaf(typeof node === 'number' ? await this.node(page) : node));
        if (typeof node !== 'number') continue;
        yield group;
        group = [];
      }
      if (group.length > 0) yield group;
    }
  }

  async *#windows(
    groups: AsyncIterable<readonly number[]>,
    coldGap?: number,
  ): AsyncGenerator<Window> {
    // One is being consumed while the other is filled.
    const memory: Buffer[] = [];
    let [turn, leafPages, count] = [0, 1, 32];
    for await (const pages of inWindows(groups, () => count)) {
      const { runs, places } = this.#plan(pages, { leafPages, gap: coldGap ?? maxSkippedPages });
      const length = runs.at(-1)?.end ?? 0;
      turn = 1 - turn;
      const kept = memory[turn];
      const bytes = kept !== undefined && kept.length >= length ? kept : ownMemory(length * 1.5);
      memory[turn] = bytes;
      const isCached = await this.#readRuns(bytes, runs, coldGap !== undefined);
      const sizes = Uint32Array.from(places.values(), ({ start }) =>
        readLE(bytes, start + 12),
      ).toSorted();
      const covered = sizes[Math.floor((sizes.length - 1) * (isCached ? coveredShare : 1))] ?? 0;
      leafPages = Math.min(maxGuessedPages, covered + 1);
      count = Math.ceil(windowBytes / ((leafPages + (coldGap ?? 0) / 4) * this.pageSize));
      yield { bytes, pages, places };
    }
  }

  /** Resolves to true if the runs are known to have been cached. */
  async #readRuns(bytes: Buffer, runs: readonly Run[], isCold: boolean): Promise<boolean> {
    const { descriptor } = this.#file;
    const isScattered = descriptor !== undefined && (isCold || runs.length >= minScatteredRuns);
    const reads: Promise<Buffer>[] = [];
    for (const { page, start, end } of runs) {
      const [target, position] = [bytes.subarray(start, end), page * this.pageSize];
      // A miss among ascending pages would make the kernel read ahead, through all gaps.
      if (isScattered && !isCold && readCached(descriptor, target, position)) continue;
      if (isScattered) requestRange(descriptor, position, target.length);
      reads.push(this.#read(target, page));
    }
    return (await Promise.all(reads)).length === 0;
  }

  #plan(pages: readonly number[], { leafPages, gap }: { leafPages: number; gap: number }) {
    const { pageSize } = this;
    const runs: Run[] = [];
    const places = new Map<number, { start: number; run: Run }>();
    for (const page of pages.toSorted((a, b) => a - b)) {
      this.#requireInside(page, 1);
      let run = runs.at(-1);
      const reach = run && run.page + (run.end - run.start) / pageSize + gap;
      if (run === undefined || reach === undefined || page > reach) {
        run = { page, start: run?.end ?? 0, end: 0 };
        runs.push(run);
      }
      const start = run.start + (page - run.page) * pageSize;
      run.end = start + Math.min(leafPages, this.pages - page) * pageSize;
      places.set(page, { start, run });
    }
    return { runs, places };
  }

  /** The node, or how many bytes it needs if that is more than `end - start`. */
  #nodeIn(bytes: Buffer, at: { page: number; start: number; end: number }): TreePage | number {
    const { page, start, end } = at;
    const flags = readLE(bytes, start + 8) & 0xffff;
    const isLeaf = flags === PageFlag.leaf;
    if (readPageId(bytes, start) !== page || (!isLeaf && flags !== PageFlag.branch)) {
      throw this.damaged(page, `page ${page} is neither a branch nor a leaf`);
    }
    const count = readLE(bytes, start + 8) >>> 16;
    const pages = readLE(bytes, start + 12) + 1;
    this.#requireInside(page, pages);
    const used = bytesNeeded(bytes, start, end);
    if (used > Math.min(pages * this.pageSize, maxNodeBytes) || (count === 0 && !isLeaf)) {
      throw this.damaged(page, `the elements of page ${page} do not fit in it`);
    }
    if (used > end - start) return used;
    const node = { bytes, start, isLeaf, count, page, pages, used };
    this.onNode?.(node);
    return node;
  }

  #asLeaf(node: TreePage): TreePage {
    if (node.isLeaf) return node;
    throw this.damaged(node.page, `page ${node.page} is a branch at the depth of the leaves`);
  }

  #requireInside(page: number, pages: number): void {
    if (page >= 2 && page + pages <= this.pages) return;
    throw this.damaged(page, `page ${page} is outside the ${this.pages} pages of the file`);
  }

  async #read(target: Buffer, page: number): Promise<Buffer> {
    const { length } = await readAt(this.#file, target, page * this.pageSize);
    if (length < target.length) throw this.damaged(page, `the file ends within page ${page}`);
    return target;
  }
}

/** @param count of the pages in the next window */
async function* inWindows(
  groups: AsyncIterable<readonly number[]>,
  count: () => number,
): AsyncGenerator<number[]> {
  let waiting: number[] = [];
  for await (const group of groups) {
    waiting = waiting.concat(group);
    while (waiting.length >= count()) yield waiting.splice(0, count());
  }
  if (waiting.length > 0) yield waiting;
}
