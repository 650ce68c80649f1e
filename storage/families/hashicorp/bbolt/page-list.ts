/**
 * Records what a read of a running server's file has found in each page, so that the proof need not
 * read the stopped file (EQ-3). The list has each branch, and the summary of each leaf
 * (leaf-summary.ts).
 *
 * The copy is made from a second read, and marks the pages whose checksum is still the same. The
 * proof compares the copy with the summaries of those pages, and reads all others again. The
 * checksum only saves that read. If the checksum matched by chance, the copy would differ from the
 * summary.
 */
import { ownMemory } from '../../../bulk/buffer-pool.ts';
import { crc32c } from '../../../bulk/native-packages.ts';
import type { DatabaseFile } from '../../../external-database.ts';
import type { BoltFile } from './bolt-file.ts';
import { hashBytes } from './contents.ts';
import type { Extent } from './free-pages.ts';
import { LeafSummarizer } from './leaf-summary.ts';
import { hasOverlappingItems, type TreePage } from './pages.ts';

/** These bounds limit the list to about 45 MB. The proof reads the pages that do not fit. */
const [maxNodes, maxBranchBytes] = [2 ** 20, 16 * 2 ** 20];

/** What the copy's read has found in a page. A page that has differed once stays `different`. */
const Found = { never: 0, same: 1, different: 2 } as const;

/**
 * Builds the table, whose columns are indexed by slot. Slot 0 stands for a page that is not listed.
 */
function tableFor(pages: number) {
  const rows = Math.min(maxNodes, pages);
  return {
    /** The slot of each page. */
    slots: new Uint32Array(pages),
    checksums: new Uint32Array(rows),
    sizes: new Uint32Array(rows),
    pages: new Uint16Array(rows),
    hashes: Buffer.alloc(rows * hashBytes),
    found: new Uint8Array(rows),
  };
}

export class PageList {
  #table = tableFor(0);
  #count = 0;
  readonly #branches = new Map<number, TreePage>();
  #branchBytes = 0;
  readonly #summarizer = new LeafSummarizer();
  /** The version of the stopped file, before the copy began to read the file. */
  #version: string | null = null;

  /** Lists the nodes that are read from `file`. Only the first content of a page is kept. */
  record({ pages }: BoltFile): void {
    if (this.#count === 0) this.#table = tableFor(pages.pages);
    pages.onNode = (node) => {
      const slot = this.#count + 1;
      if (slot >= this.#table.found.length || this.#table.slots[node.page] !== 0) return;
      if (!(node.isLeaf ? this.#keepLeaf(node, slot) : this.#keepBranch(node, slot))) return;
      this.#table.checksums[slot] = checksumOf(node);
      this.#table.slots[node.page] = this.#count = slot;
    };
  }

  /** Compares the nodes that are read from `file` with the list, and forgets an earlier copy. */
  async confirm(given: DatabaseFile, { pages }: BoltFile): Promise<void> {
    const version = await versionOf(given);
    const found = this.#table.found.fill(Found.never);
    this.#version = version;
    pages.onNode = (node) => {
      const slot = this.#table.slots[node.page] ?? 0;
      if (slot === 0 || found[slot] === Found.different) return;
      found[slot] = checksumOf(node) === this.#table.checksums[slot] ? Found.same : Found.different;
    };
  }

  /** Whether a copy has read this file, and the file has not changed since the copy began. */
  async isConfirmedFor(given: DatabaseFile): Promise<boolean> {
    return this.#version !== null && this.#version === (await versionOf(given));
  }

  /** Undefined unless both reads have found the same branch. */
  branch(page: number): TreePage | undefined {
    return this.#branches.get(this.#confirmedSlot(page));
  }

  /**
   * XORs a leaf's hash into `target`. Null unless both reads have found the same leaf.
   * @returns the length of its part of the contents, and its pages
   */
  addLeaf(page: number, target: Buffer, at: number): (Extent & { readonly size: number }) | null {
    const slot = this.#confirmedSlot(page);
    const size = this.#table.sizes[slot] ?? 0;
    if (size === 0) return null;
    for (let i = 0; i < hashBytes; i += 1)
      target[at + i] = (target[at + i] ?? 0) ^ (this.#table.hashes[slot * hashBytes + i] ?? 0);
    return { page, pages: this.#table.pages[slot] ?? 0, size };
  }

  #confirmedSlot(page: number): number {
    const slot = this.#table.slots[page] ?? 0;
    return this.#table.found[slot] === Found.same ? slot : 0;
  }

  #keepLeaf(leaf: TreePage, slot: number): boolean {
    if (leaf.count === 0 || leaf.pages > 0xffff || hasOverlappingItems(leaf)) return false;
    this.#table.sizes[slot] = this.#summarizer.add(leaf, this.#table.hashes, slot * hashBytes);
    this.#table.pages[slot] = leaf.pages;
    return this.#table.sizes[slot] !== 0;
  }

  #keepBranch(branch: TreePage, slot: number): boolean {
    const { start, used } = branch;
    if (this.#branchBytes + used > maxBranchBytes) return false;
    this.#branchBytes += used;
    const bytes = ownMemory(used);
    branch.bytes.copy(bytes, 0, start, start + used);
    this.#branches.set(slot, { ...branch, bytes, start: 0 });
    return true;
  }
}

export function pageListOf({ earlyRead }: DatabaseFile): PageList | undefined {
  return earlyRead instanceof PageList ? earlyRead : undefined;
}

function checksumOf({ bytes, start, used }: TreePage): number {
  return crc32c(new Uint8Array(bytes.buffer, bytes.byteOffset + start, used));
}

/**
 * Returns a text that changes whenever the file does. Null if the file layer could not show a
 * change.
 */
async function versionOf({ files, path }: DatabaseFile): Promise<string | null> {
  const found = await files.stat(path);
  if (found?.changedNs === undefined) return null;
  return [path, found.inode, found.bytes, found.modifiedNs, found.changedNs].join(' ');
}
