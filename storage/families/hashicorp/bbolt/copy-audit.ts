/**
 * Checks what bbolt trusts in a file besides its contents (EQ-3). `Open` panics at a freelist page
 * of another kind, and hands out every page that the list names. A write frees all pages that a
 * node claims, and finds the node in its parent by its first key. A source need not pass,
 * because a copy is also the repair of a file that does not.
 */
import { readAt } from '../../../files/read-at.ts';
import type { BoltFile } from './bolt-file.ts';
import type { Extent } from './free-pages.ts';
import { listedPages } from './freelist.ts';
import { childOf, keyOf, PageFlag, pageHeaderBytes, readPageId, type TreePage } from './pages.ts';

const Use = { unknown: 0, node: 1, other: 2 } as const;

export class CopyAudit {
  readonly #file: BoltFile;
  readonly #isNew: boolean;
  /** One byte for each page. Only the first page of a node has `Use.node`. */
  readonly #uses: Uint8Array;
  /** By page, the key that its parent has for a node that has not been read yet. */
  readonly #firstKeys = new Map<number, string>();

  private constructor(file: BoltFile, isNew: boolean) {
    this.#isNew = isNew;
    this.#file = file;
    this.#uses = new Uint8Array(file.pages.pages).fill(Use.other, 0, 2);
  }

  /**
   * Checks the meta pages and the freelist now, and each node when it is first read from `file`.
   * @param isNew false for a file that has been in use, where a crash may have torn a meta page.
   *   Only its length and its freelist are checked
   * @throws `data.corrupt`
   */
  static async begin(file: BoltFile, { isNew = true } = {}): Promise<CopyAudit> {
    const { meta, pages } = file;
    if (pages.pages < meta.pages) throw pages.damaged(pages.pages, 'it ends before its last page');
    if (isNew && file.hasInvalidMeta) throw pages.damaged(0, 'one of its meta pages is invalid');
    const audit = new CopyAudit(file, isNew);
    for (const page of isNew ? [0, 1] : []) await audit.#requireHeader(page, PageFlag.meta);
    if (meta.freelist !== null) {
      const list = { page: meta.freelist, pages: await pages.freelistPages(meta.freelist) };
      await audit.#requireHeader(list.page, PageFlag.freelist);
      audit.#claim(list);
      for (const page of await listedPages(file, list)) audit.#claim({ page, pages: 1 });
    }
    pages.onNode = (node) => audit.#check(node);
    return audit;
  }

  /** Once every node has been read. @throws `data.corrupt` */
  requireAccounted(): void {
    const lost = this.#file.meta.freelist === null ? -1 : this.#uses.indexOf(Use.unknown);
    if (lost >= 0) throw this.#file.pages.damaged(lost, `page ${lost} is neither in use nor free`);
  }

  #check(node: TreePage): void {
    const { page, count, isLeaf } = node;
    if (this.#uses[page] === Use.node) return;
    this.#claim(node);
    this.#uses[page] = Use.node;
    if (!this.#isNew) return this.#requireUsed(node);
    const key = this.#firstKeys.get(page);
    this.#firstKeys.delete(page);
    if (key !== undefined && (count === 0 || keyOf(node, 0) !== key))
      throw this.#file.pages.damaged(page, `page ${page} does not begin with its parent's key`);
    if (isLeaf) return;
    if (count < 2) throw this.#file.pages.damaged(page, `page ${page} has only one child`);
    for (let i = 0; i < count; i += 1) this.#firstKeys.set(childOf(node, i), keyOf(node, i));
  }

  /** Finds a child that is listed as free, even if the reader does not descend to it. */
  #requireUsed(node: TreePage): void {
    for (let i = 0; i < (node.isLeaf ? 0 : node.count); i += 1) {
      const page = childOf(node, i);
      if (this.#uses[page] === Use.other) this.#claim({ page, pages: 1 });
    }
  }

  #claim({ page: first, pages }: Extent): void {
    for (let n = 0; n < pages; n += 1) {
      const page = first + n;
      if (this.#uses[page] !== Use.unknown) {
        const reason = `page ${page} is used twice, or is wrongly listed as free`;
        throw this.#file.pages.damaged(page, reason);
      }
      this.#uses[page] = Use.other;
    }
  }

  async #requireHeader(page: number, flags: number): Promise<void> {
    const { handle, meta, pages } = this.#file;
    const header = await readAt(handle, Buffer.alloc(pageHeaderBytes), page * meta.pageSize);
    if (readPageId(header, 0) !== page || header.readUInt16LE(8) !== flags)
      throw pages.damaged(page, `the header of page ${page} is damaged`);
  }
}
