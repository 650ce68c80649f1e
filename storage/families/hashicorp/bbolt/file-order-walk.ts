/**
 * A walk for a copy, which reads the leaves of large buckets in the order of the file
 * (leaf-sort.ts). It does not check the keys of their branches, which the proof does.
 */
import type { Pace } from '../../../external-database.ts';
import type { BoltFile, Bucket, Walk } from './bolt-file.ts';
import { BucketWalk } from './bucket-walk.ts';
import { childrenOf, lowestBranches } from './file-order.ts';
import { LeafSort, type Sorting } from './leaf-sort.ts';
import type { TreePage } from './pages.ts';
import { leavesPerPass, minSortedHeight } from './read-plan.ts';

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
    const descent = { seen: (branch: TreePage) => this.reach(branch), pace: this.pace };
    for await (const branch of lowestBranches(this.file.pages, bucket, descent)) {
      if (pages.length + branch.count > leavesPerPass) {
        yield* new LeafSort(this.file.pages, pages, this.#sorting).leaves(this.pace);
        pages = [];
      }
      for (const page of childrenOf(branch)) pages.push(page);
    }
    yield* new LeafSort(this.file.pages, pages, this.#sorting).leaves(this.pace);
    this.#isSorting = false;
  }
}
