/**
 * Space that an open segment's file has beyond its records, as zeros that are durable already. A
 * write into it changes neither the file's size nor where its blocks lie, so the disk waits for its
 * bytes alone: that takes about half as long as making a file longer.
 *
 *     | records | end mark | zeros … |
 *
 * The end mark is the header of a record that is longer than any file. Whoever loads the segment,
 * braft or an earlier release too, takes it for a torn write and cuts the file off there.
 *
 * Each write replaces the end mark by records and a new end mark. It has at most a page, so that it
 * touches two. If a power loss keeps only the first, records are followed by zeros. If it keeps
 * only the second, the old end mark still stands, or its part on the first page (torn-write.ts).
 *
 * Only a log that grows by small writes gets such space. For a large one the size matters little,
 * and zeros would be written for nothing.
 */
import { isErrno } from '../../../files/durable-files.ts';
import type { FileHandle } from '../../../files/file-layer.ts';
import { ChecksumKind } from '../format/checksum.ts';
import { readUint32, recordHeaderBytes, sealRecordHeader, writeUint32 } from '../format/record.ts';

/** What a payload of the end mark would have: no segment is so long. */
const endlessBytes = 0xffffffff;

export const endMark: Uint8Array = makeEndMark();

function makeEndMark(): Uint8Array {
  const mark = new Uint8Array(recordHeaderBytes);
  mark[9] = ChecksumKind.CRC32C;
  writeUint32(mark, 12, endlessBytes);
  sealRecordHeader(mark, 0);
  return mark;
}

/** Whether the intact header at `at` is an end mark. */
export function isEndMark(bytes: Uint8Array, at: number): boolean {
  return readUint32(bytes, at + 12) === endlessBytes && bytes[at + 8] === 0;
}

/** A write into reserved space, with its end mark. */
export const mostReservedWriteBytes = 4096;

/** So many small writes in a row say that more will come. */
const smallWrites = 16;

/** The file's size is a multiple of it as long as it has such space. */
export const reservedBytes = 256 * 1024;

/**
 * By so much more it grows each time after the first. The append that needs it waits for the zeros
 * and for the file system's journal, which takes long while other files are synced: of a log that
 * goes on growing this is one in some 1,000. A thousand such logs have 1.25 GiB of zeros at most.
 */
const furtherBytes = 4 * reservedBytes;

/** Of one file that is open for synced writing. */
export class ReservedSpace {
  readonly #file: FileHandle;
  /** Of the file; null while it ends with its records. */
  #size: number | null = null;
  #small = 0;

  constructor(file: FileHandle) {
    this.#file = file;
  }

  /**
   * Before `bytes` of records are written at `end`, where the records end now.
   * @returns whether {@link endMark} must follow them, in the same write
   */
  async isFor(bytes: number, end: number): Promise<boolean> {
    const isSmall = bytes + endMark.length <= mostReservedWriteBytes;
    this.#small = isSmall ? this.#small + 1 : 0;
    if (this.#small <= smallWrites) {
      await this.#leave(end);
      return false;
    }
    // Zeros always follow the end mark: they tell a torn write from a damaged log.
    const needed = end + bytes + 2 * endMark.length;
    return needed <= (this.#size ?? 0) || this.#extend(end);
  }

  /** False where the disk has no room for more than the records. */
  async #extend(end: number): Promise<boolean> {
    const from = this.#size ?? end;
    const needed = end + mostReservedWriteBytes + endMark.length;
    const further = this.#size === null ? 0 : furtherBytes;
    const size = Math.ceil(needed / reservedBytes) * reservedBytes + further;
    const zeros = new Uint8Array(size - from);
    if (this.#size === null) zeros.set(endMark);
    this.#size = from + zeros.length;
    try {
      await this.#file.write(zeros, from);
      return true;
    } catch (error) {
      if (!isErrno(error, 'ENOSPC') && !isErrno(error, 'EDQUOT')) throw error;
      this.#small = 0;
      await this.#leave(end);
      return false;
    }
  }

  /** The file ends with its records again, durably. */
  async #leave(end: number): Promise<void> {
    if (this.#size === null) return;
    await this.#file.truncate(end);
    await this.#file.sync();
    this.#size = null;
  }

  /**
   * Gives the space back, before the file is closed. If a crash undoes that, whoever loads the
   * segment does it again. Where the end mark does not stand any more, another process has written
   * the file since.
   */
  async release(end: number): Promise<void> {
    if (this.#size === null) return;
    const found = new Uint8Array(endMark.length);
    await this.#file.read(found, 0, found.length, end);
    if (Buffer.compare(found, endMark) === 0) await this.#file.truncate(end);
    this.#size = null;
  }
}
