/**
 * Space that an open segment's file has beyond its records, as zeros that are durable already. A
 * write into it changes neither the file's size nor the location of its blocks, so only its own
 * bytes have to reach the disk. That takes about half as long as making a file longer.
 *
 *     | records | end mark | zeros … |
 *
 * The end mark is the header of a record that is longer than any file. Any program that loads the
 * segment, including braft and earlier releases, treats it as a torn write and truncates the file
 * there.
 *
 * Each write replaces the end mark by records and a new end mark. It is at most a page long, so it
 * touches at most two pages. If a power loss keeps only the first, records are followed by zeros.
 * If it keeps only the second, the old end mark still stands, or its part on the first page
 * (torn-write.ts).
 *
 * Only a log that grows by small writes gets such space. For a large write the size matters little,
 * and zeros would be written for nothing.
 */
import { isErrno } from '../../../files/durable-files.ts';
import type { FileHandle } from '../../../files/file-layer.ts';
import { ChecksumKind } from '../format/checksum.ts';
import { readUint32, recordHeaderBytes, sealRecordHeader, writeUint32 } from '../format/record.ts';

/** The payload length that the end mark states. No segment is this long. */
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

/** The size limit of a write into reserved space, including its end mark. */
export const mostReservedWriteBytes = 4096;

/** This many consecutive small writes suggest that more will follow. */
const smallWrites = 16;

/** While the file has reserved space, its size is a multiple of this. */
export const reservedBytes = 256 * 1024;

/**
 * The size of each extension after the first. The append that needs one waits for the zeros and for
 * the file system's journal, which is slow while other files are being synced. In a steadily
 * growing log, that is about one append in 1,000. A thousand such logs hold at most 1.25 GiB of
 * zeros.
 */
const furtherBytes = 4 * reservedBytes;

/** The reserved space of one file that is open for synced writing. */
export class ReservedSpace {
  readonly #file: FileHandle;
  /** The file's size; null while the file ends with its records. */
  #size: number | null = null;
  #small = 0;

  constructor(file: FileHandle) {
    this.#file = file;
  }

  /**
   * Call this before `bytes` of records are written at `end`, where the records end now.
   * @returns whether {@link endMark} must follow them, in the same write
   */
  async isFor(bytes: number, end: number): Promise<boolean> {
    const isSmall = bytes + endMark.length <= mostReservedWriteBytes;
    this.#small = isSmall ? this.#small + 1 : 0;
    if (this.#small <= smallWrites) {
      await this.#leave(end);
      return false;
    }
    // Zeros always follow the end mark. They distinguish a torn write from a damaged log.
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

  /** Durably truncates the file to its records. */
  async #leave(end: number): Promise<void> {
    if (this.#size === null) return;
    await this.#file.truncate(end);
    await this.#file.sync();
    this.#size = null;
  }

  /**
   * Gives the space back before the file is closed. If a crash undoes that, the next load of the
   * segment does it again. If the end mark is gone, another process has written the file since.
   */
  async release(end: number): Promise<void> {
    if (this.#size === null) return;
    const found = new Uint8Array(endMark.length);
    await this.#file.read(found, 0, found.length, end);
    if (Buffer.compare(found, endMark) === 0) await this.#file.truncate(end);
    this.#size = null;
  }
}
