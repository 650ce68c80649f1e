/**
 * A walk for a copy, which reads the leaves of large buckets in the order of the file
 * (leaf-sort.ts). It does not check the keys of their branches, which the proof does.
 */
import type { Pace } from '../../../external-database.ts';
import type { BoltFile, Bucket, Walk } from './bolt-file.ts';
import { BucketWalk } from './bucket-walk.ts';
import { LeafSort, type Sorting } from './leaf-sort.ts';
import { childOf, type TreePage } from './pages.ts';
import { leavesPerPass, minSortedHeight } from './read-plan.ts';

/** More than libuv has threads for. */
const branchesAtOnce = 16;

export class FileOrderWalk extends BucketWalk {
  readonly #sorting: Sorting;
  /** The scratch file and the memory serve one bucket at a time. */
  #isSorting = false;

  constructor(file: BoltFile, pace: Pace, sorting: Sorting) {
    super(file, pace);
    this.#sorting = sorting;
  }

  protected override async *read(bucket: Bucket, walk: Walk): AsyncGenerator<readonly TreePage[]> {
    if (this.#isSorting || 'leaf' in bucket || bucket.height < minSortedHeight) {
      yield* super.read(bucket, walk);
      return;
    }
    this.#isSorting = true;
    let pages: number[] = [];
    for await (const children of this.#leafPages([bucket.root], bucket.height)) {
      if (pages.length + children.length > leavesPerPass) {
        yield* new LeafSort(this.file.pages, pages, this.#sorting).leaves(this.pace);
        pages = [];
      }
      for (const page of children) pages.push(page);
    }
    yield* new LeafSort(this.file.pages, pages, this.#sorting).leaves(this.pace);
    this.#isSorting = false;
  }

  async *#leafPages(pages: readonly number[], height: number): AsyncGenerator<readonly number[]> {
    const reader = this.file.pages;
    for (let from = 0; from < pages.length; from += branchesAtOnce) {
      const some = pages.slice(from, from + branchesAtOnce);
      for (const branch of await Promise.all(some.map((page) => reader.node(page)))) {
        if (branch.isLeaf)
          throw reader.damaged(branch.page, `page ${branch.page} is a leaf among branches`);
        this.reach(branch);
        const children = Array.from({ length: branch.count }, (_, i) => childOf(branch, i));
        if (height === 1) yield children;
        else yield* this.#leafPages(children, height - 1);
      }
      await this.pace(0);
    }
  }
}
