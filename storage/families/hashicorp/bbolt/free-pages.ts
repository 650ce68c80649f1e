/**
 * Which pages of a bbolt file may be written. A page that a transaction gives up stays untouched
 * until that transaction is durable and no reader uses an earlier one.
 */

export interface Extent {
  readonly page: number;
  readonly pages: number;
}

export class FreePages {
  /** One byte for each page: 1 if it is free. */
  #map: Buffer;
  #end: number;
  #count: number;
  /** No page below it is free. */
  #lowest = 2;
  #pending: { readonly txid: bigint; readonly extent: Extent }[] = [];

  /** All pages but the two meta pages are free until they are claimed. */
  constructor(pages: number) {
    this.#map = Buffer.alloc(pages, 1).fill(0, 0, 2);
    this.#end = pages;
    this.#count = pages - 2;
  }

  /** The first page that has never been used. */
  get end(): number {
    return this.#end;
  }

  /** The length of {@link list}. */
  get listed(): number {
    return this.#pending.reduce((sum, { extent }) => sum + extent.pages, this.#count);
  }

  /** Marks pages as in use. Returns false if one of them is in use already. */
  claim({ page, pages }: Extent): boolean {
    if (this.#map.subarray(page, page + pages).includes(0)) return false;
    this.#map.fill(0, page, page + pages);
    this.#count -= pages;
    return true;
  }

  /** The first of `pages` consecutive pages, which are free ones if possible. */
  allocate(pages: number): number {
    if (this.#count < pages) return this.grow(pages);
    this.#lowest = this.#map.indexOf(1, this.#lowest);
    const page = this.#map.indexOf(Buffer.alloc(pages, 1), this.#lowest);
    if (page < 0) return this.grow(pages);
    this.claim({ page, pages });
    return page;
  }

  /** The first of `pages` new pages at the end of the file. */
  grow(pages: number): number {
    this.#end += pages;
    if (this.#end > this.#map.length) this.#map = Buffer.concat([this.#map], this.#end * 2);
    return this.#end - pages;
  }

  giveUp({ page, pages }: Extent, txid: bigint): void {
    this.#pending.push({ txid, extent: { page, pages } });
  }

  /** Frees what the transactions up to `txid` have given up. */
  release(txid: bigint): void {
    for (const { extent } of this.#pending.filter((given) => given.txid <= txid)) {
      this.#map.fill(1, extent.page, extent.page + extent.pages);
      this.#count += extent.pages;
      this.#lowest = Math.min(this.#lowest, extent.page);
    }
    this.#pending = this.#pending.filter((given) => given.txid > txid);
  }

  /** The pages that the next opening finds free, sorted. */
  list(): number[] {
    const ids: number[] = [];
    for (let page = this.#lowest - 1; ids.length < this.#count;) {
      page = this.#map.indexOf(1, page + 1);
      ids.push(page);
    }
    for (const { extent } of this.#pending) {
      for (let i = 0; i < extent.pages; i += 1) ids.push(extent.page + i);
    }
    return ids.toSorted((a, b) => a - b);
  }
}
