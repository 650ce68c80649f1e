/**
 * Reads leaves in the order of the file, and returns them in the order of their keys. Their places
 * in that order are known from the branches, so each leaf goes directly to one of many parts of a
 * scratch file. Each part is then arranged in memory.
 *
 *     record   u32 place, the leaf's bytes
 */
import type { Pace } from '../../../external-database.ts';
import type { FileHandle } from '../../../files/file-layer.ts';
import { readAt } from '../../../files/read-at.ts';
import { inFileOrder } from './file-order.ts';
import type { PageReader } from './page-reader.ts';
import type { TreePage } from './pages.ts';
import type { ReadPlan } from './read-plan.ts';

const placeBytes = 4;

/** A part is written in blocks. A leaf that fills the smallest is worth a read of its own. */
const [minBlockBytes, maxBlockBytes] = [32 * 1024, 256 * 1024];
const blocksAtOnce = 8;
const groupBytes = 1024 * 1024;

export interface Sorting extends Pick<ReadPlan, 'gap' | 'leafBytes'> {
  /** Its contents are overwritten. */
  readonly scratch: FileHandle;
  /** Holds a block of each part, and then one part. It takes at least 32 KiB. */
  readonly memory: Buffer;
}

interface Part {
  /** The places of its leaves: `[from, to)`. */
  readonly from: number;
  readonly to: number;
  readonly block: Buffer;
  filled: number;
  readonly written: { readonly position: number; readonly length: number }[];
}

export class LeafSort {
  readonly #reader: PageReader;
  readonly #how: Sorting;
  readonly #pages: readonly number[];
  /** By place; 0 for a leaf that is not in the scratch file. */
  readonly #sizes: Uint16Array;
  readonly #parts: Part[] = [];
  readonly #perPart: number;
  #end = 0;

  /** @param pages those of one pass, in the order of their keys */
  constructor(reader: PageReader, pages: readonly number[], how: Sorting) {
    const { memory, leafBytes } = how;
    [this.#reader, this.#pages, this.#how] = [reader, pages, how];
    this.#sizes = new Uint16Array(pages.length);
    // A part that is larger than the memory is read more than once.
    const wanted = Math.ceil((2 * pages.length * leafBytes) / memory.length);
    const count = Math.max(1, Math.min(wanted, Math.floor(memory.length / minBlockBytes)));
    const blockBytes = Math.min(maxBlockBytes, Math.floor(memory.length / count));
    this.#perPart = Math.ceil(pages.length / count);
    for (let from = 0, at = 0; from < pages.length; from += this.#perPart, at += blockBytes) {
      const to = Math.min(pages.length, from + this.#perPart);
      const block = memory.subarray(at, at + blockBytes);
      this.#parts.push({ from, to, block, filled: 0, written: [] });
    }
  }

  /** As {@link PageReader.leaves}. @param pace is told of each leaf once, when it is first read */
  async *leaves(pace: Pace): AsyncGenerator<readonly TreePage[]> {
    await this.#distribute(pace);
    const { length: room } = this.#how.memory;
    const blocks = Array.from({ length: blocksAtOnce }, () => Buffer.allocUnsafe(maxBlockBytes));
    for (const part of this.#parts) {
      for (let from = part.from; from < part.to;) {
        const starts: number[] = [];
        for (let at = 0, place = from; place < part.to; place += 1) {
          if (at + this.#sizeAt(place) > room) break;
          starts.push(at);
          at += this.#sizeAt(place);
        }
        await this.#arrange(part, { from, starts, blocks });
        for await (const group of this.#groups(from, starts)) {
          yield group;
          await pace(0);
        }
        from += starts.length;
      }
    }
  }

  async #distribute(pace: Pace): Promise<void> {
    for await (const { leaves, places } of inFileOrder(this.#reader, this.#pages, this.#how)) {
      for (const [i, { bytes, start, used }] of leaves.entries()) {
        const place = places[i] as number;
        if (placeBytes + used > minBlockBytes) continue;
        const part = this.#parts[Math.floor(place / this.#perPart)] as Part;
        if (part.filled + placeBytes + used > part.block.length) await this.#write(part);
        part.filled = part.block.writeUInt32LE(place, part.filled);
        part.filled += bytes.copy(part.block, part.filled, start, start + used);
        this.#sizes[place] = used;
      }
      await pace(leaves.reduce((sum, { used }) => sum + used, 0));
    }
    for (const part of this.#parts) await this.#write(part);
  }

  async #write(part: Part): Promise<void> {
    await this.#how.scratch.write(part.block.subarray(0, part.filled), this.#end);
    part.written.push({ position: this.#end, length: part.filled });
    this.#end += part.filled;
    part.filled = 0;
  }

  /** Puts the leaves from place `from` on at their `starts` in the memory. */
  async #arrange(
    { written }: Part,
    { from, starts, blocks }: { from: number; starts: readonly number[]; blocks: Buffer[] },
  ): Promise<void> {
    const { scratch, memory } = this.#how;
    for (let first = 0; first < written.length; first += blocksAtOnce) {
      const reads = written
        .slice(first, first + blocksAtOnce)
        .map(({ position, length }, i) =>
          readAt(scratch, (blocks[i] as Buffer).subarray(0, length), position),
        );
      for (const block of await Promise.all(reads)) {
        for (let at = 0; at + placeBytes <= block.length;) {
          const place = block.readUInt32LE(at);
          const [start, end] = [starts[place - from], at + placeBytes + this.#sizeAt(place)];
          if (start !== undefined) block.copy(memory, start, at + placeBytes, end);
          at = end;
        }
      }
    }
  }

  async *#groups(from: number, starts: readonly number[]): AsyncGenerator<readonly TreePage[]> {
    let [group, bytes]: [TreePage[], number] = [[], 0];
    for (const [i, start] of starts.entries()) {
      const [page, size] = [this.#pages[from + i] as number, this.#sizeAt(from + i)];
      const leaf =
        size === 0
          ? await this.#reader.node(page)
          : this.#reader.leafIn(this.#how.memory, { page, start, end: start + size });
      group.push(leaf);
      bytes += leaf.used;
      if (bytes < groupBytes) continue;
      yield group;
      [group, bytes] = [[], 0];
    }
    if (group.length > 0) yield group;
  }

  #sizeAt(place: number): number {
    return this.#sizes[place] ?? 0;
  }
}
