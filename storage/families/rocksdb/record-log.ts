/**
 * RocksDB's log format, of write-ahead logs and MANIFESTs (db/log_format.h of RocksDB 5 to 10):
 *
 *     block     32 KiB of records; where less than a header is left, zeros
 *     record    u32 checksum, u16 length, u8 type, in a recycled log u32 its number; payload
 *     checksum  CRC-32C of everything from the type on, masked
 *
 * What is written in one call is one record, or fragments of it in one block after another. RocksDB
 * syncs each before it writes the next, so a crash leaves at most the last one damaged. RocksDB
 * assumes that for any damage, and drops what follows. This module examines the damage. A later
 * intact record shows that the damaged one had been acknowledged, and so does a single flipped bit,
 * which no crash leaves. The exception is a flush of RocksDB 7.8 (torn-manifest-edit.ts).
 *
 * One intact record proves nothing. If a full disk cut a write short, RocksDB repeats the write
 * after that part, when it is closed or finds room. Both then begin with the same bytes, checksum
 * and sequence number among them, which no two different records do.
 */
import { basename } from 'node:path';

import { fail } from '../../../core/errors.ts';
import { isOneBitApart } from '../../bulk/crc32c.ts';
import { crc32c } from '../../bulk/native-packages.ts';
import type { FileHandle } from '../../files/file-layer.ts';
import { nodeFileLayer } from '../../files/node-file-layer.ts';

const blockBytes = 32 * 1024;
const headerBytes = 7;
const recycledHeaderBytes = 11;
const typeAt = 6;
/** A recovery writes an empty batch to a new log, and may fail before it retires a torn log. */
const emptyBatchBytes = 12;

const whole = 1;
const first = 2;
const middle = 3;
const last = 4;
const wholeOrFirst = new Set([whole, first]);
const setCompression = 9;
/** These records describe the log itself: compression, timestamp sizes, the previous log. */
const aboutLog = new Set([setCompression, 10, 130]);
/** In a recycled log types have numbers of their own. */
const recycledTypes = new Map([
  [5, 1],
  [6, 2],
  [7, 3],
  [8, 4],
  [11, 10],
  [131, 130],
]);

interface LogRecord {
  /** As in a log that is not recycled. */
  readonly type: number;
  readonly payload: Buffer;
  /** With its header. */
  readonly bytes: number;
  /** Where the next begins, in the block. */
  readonly end: number;
}

export interface WalkedLog {
  /** Whether it has an intact record, other than an empty batch. */
  readonly hasRecords: boolean;
  /** The offset of its torn tail; null if it is intact. */
  readonly tornAt: number | null;
  /** Where its last write begins, if that was repeated or ends in zeros; otherwise null. */
  readonly failedAt: number | null;
}

export interface SurveyedLog extends WalkedLog {
  /** Where its intact records end, if the rest is wrong and not just short; otherwise null. */
  readonly garbledAt: number | null;
  /** The offset of a damaged record that one different, intact record follows; otherwise null. */
  readonly holeAt: number | null;
}

/**
 * Reads the log through, a block at a time.
 * @param seen is given the first `headBytes` of each record
 * @throws `data.corrupt` for damage that no crash leaves, `format.newer`
 */
export async function walkLog(
  path: string,
  seen: (head: Buffer) => void = () => {},
  headBytes = 1024,
): Promise<WalkedLog> {
  const { hasRecords, tornAt, failedAt, holeAt } = await surveyLog(path, seen, headBytes);
  if (holeAt !== null) throw damagedLog(path, holeAt);
  return { hasRecords, tornAt, failedAt };
}

/** Like {@link walkLog}, but the caller judges a hole before the last record. */
export async function surveyLog(
  path: string,
  seen: (head: Buffer) => void,
  headBytes: number,
): Promise<SurveyedLog> {
  const walk = new LogWalk(path, seen, headBytes);
  const file = await nodeFileLayer.open(path, 'read');
  try {
    for (let at = 0; ; at += blockBytes) {
      const block = await readBlock(file, at);
      if (block.length > 0) walk.block(block, at);
      if (block.length < blockBytes) break;
    }
    const { repeated } = walk;
    const isHole = repeated !== null && !(await isWrittenAgain(file, repeated));
    return { ...walk.result(), holeAt: isHole ? repeated.tornAt : null };
  } finally {
    await file.close();
  }
}

/** Returns what is left of the payload of the torn record at this offset. */
export async function tornPayload(path: string, tornAt: number): Promise<Buffer> {
  const file = await nodeFileLayer.open(path, 'read');
  try {
    const bytes = await readBlock(file, tornAt);
    if (bytes.length < headerBytes) return Buffer.of();
    return bytes.subarray(headerBytes, headerBytes + bytes.readUInt16LE(4));
  } finally {
    await file.close();
  }
}

/** Whether the intact bytes are those at `tornAt`, as far as these reach. */
async function isWrittenAgain(file: FileHandle, repeated: RepeatedWrite): Promise<boolean> {
  const { tornAt, at, bytes } = repeated;
  const compared = Math.min(bytes, at - tornAt);
  const [torn, intact] = [await readBlock(file, tornAt), await readBlock(file, at)];
  return torn.subarray(0, compared).equals(intact.subarray(0, compared));
}

async function readBlock(file: FileHandle, position: number): Promise<Buffer> {
  const block = Buffer.allocUnsafe(blockBytes);
  let filled = 0;
  while (filled < blockBytes) {
    const got = await file.read(block, filled, blockBytes - filled, position + filled);
    if (got === 0) break;
    filled += got;
  }
  return block.subarray(0, filled);
}

/** A possibly repeated write: a partial one, and intact `bytes` at `at`. */
interface RepeatedWrite {
  readonly tornAt: number;
  readonly at: number;
  readonly bytes: number;
}

class LogWalk {
  readonly #path: string;
  readonly #logNumber: number;
  readonly #seen: (head: Buffer) => void;
  readonly #headBytes: number;
  /** The record whose fragments are being read. */
  #open: { readonly at: number; head: Buffer } | null = null;
  #hasRecords = false;
  #tornAt: number | null = null;
  /** Where the last write begins, if a power loss has left zeros in place of its end. */
  #unfinishedAt: number | null = null;
  /** Whether a damaged record has its full length. */
  #isGarbled = false;
  /** The one intact record after the torn one that is still to be compared with it. */
  repeated: RepeatedWrite | null = null;

  constructor(path: string, seen: (head: Buffer) => void, headBytes: number) {
    this.#path = path;
    this.#logNumber = Number.parseInt(basename(path), 10) % 2 ** 32;
    this.#seen = seen;
    this.#headBytes = headBytes;
  }

  result(): Omit<SurveyedLog, 'holeAt'> {
    const tornAt = this.#tornAt ?? this.#open?.at ?? null;
    const failedAt = this.repeated?.tornAt ?? this.#unfinishedAt;
    const garbledAt = this.#isGarbled || this.repeated ? (this.#open?.at ?? tornAt) : null;
    return { hasRecords: this.#hasRecords, tornAt, failedAt, garbledAt };
  }

  block(block: Buffer, position: number): void {
    let at = 0;
    while (block.length - at >= headerBytes) {
      const record = recordAt(block, at, this.#logNumber);
      if (record !== null) {
        this.#take(record, position + at);
        at = record.end;
        continue;
      }
      if (isZero(block, at)) break;
      if (hasFlippedBit(block, at, this.#logNumber)) throw damagedLog(this.#path, position + at);
      if (this.#tornAt === null && endsFileInZeros(block, at))
        this.#unfinishedAt = this.#open?.at ?? position + at;
      this.#tornAt ??= position + at;
      this.#isGarbled ||= at + headerBytes + block.readUInt16LE(at + 4) <= block.length;
      // Its length may be the damaged part, so the next record can begin anywhere.
      at += 1;
      while (block.length - at >= headerBytes && !recordAt(block, at, this.#logNumber)) at += 1;
    }
    const isTrailer = block.length === blockBytes && blockBytes - at < recycledHeaderBytes;
    if (at < block.length && !isTrailer) this.#tornAt ??= position + at;
  }

  #take({ type, payload, bytes }: LogRecord, position: number): void {
    if (type === setCompression) {
      // RocksDB 6.17 would drop all its records without an error.
      const [found, known] = ['"wal_compression" of RocksDB', 'uncompressed write-ahead logs'];
      throw fail('format.newer', { file: this.#path, found, known });
    }
    if (aboutLog.has(type)) return;
    const begins = wholeOrFirst.has(type);
    // Cut off where a fragment ends.
    if (begins && this.#open !== null) this.#tornAt ??= this.#open.at;
    if (this.#tornAt !== null) {
      // Other fragments of the damaged record itself may have reached the disk.
      if (!begins) return;
      if (this.repeated !== null) throw damagedLog(this.#path, this.#tornAt);
      this.repeated = { tornAt: this.#open?.at ?? this.#tornAt, at: position, bytes };
      return;
    }
    const head = begins ? Buffer.alloc(0) : this.#open?.head;
    if (head === undefined) throw damagedLog(this.#path, position);
    const more = payload.subarray(0, this.#headBytes - head.length);
    this.#open = { at: this.#open?.at ?? position, head: Buffer.concat([head, more]) };
    if (type === first || type === middle) return;
    this.#seen(this.#open.head);
    this.#hasRecords ||= type !== whole || payload.length !== emptyBatchBytes;
    this.#open = null;
  }
}

export function damagedLog(file: string, offset: number): Error {
  const reason = 'a record that had been acknowledged is damaged';
  return fail('data.corrupt', { file, offset, reason });
}

/** Parses the record at offset `at`. Returns null if there is no complete record. */
function recordAt(block: Buffer, at: number, logNumber: number): LogRecord | null {
  const stored = block[at + typeAt] as number;
  const plain = recycledTypes.get(stored);
  const type = plain ?? stored;
  if (!wholeOrFirst.has(type) && type !== middle && type !== last && !aboutLog.has(type)) {
    return null;
  }
  const start = at + (plain === undefined ? headerBytes : recycledHeaderBytes);
  const end = start + block.readUInt16LE(at + 4);
  if (end > block.length) return null;
  // Old data in a recycled log does not belong to this log.
  if (plain !== undefined && block.readUInt32LE(at + headerBytes) !== logNumber) return null;
  if (crc32c(block.subarray(at + typeAt, end)) !== checksumAt(block, at)) return null;
  return { type, payload: block.subarray(start, end), bytes: end - at, end };
}

/** Reads the checksum at `at` and unmasks it. RocksDB rotates it by 15 bits and adds a constant. */
export function checksumAt(block: Buffer, at: number): number {
  const rotated = (block.readUInt32LE(at) - 0xa282ead8) >>> 0;
  return ((rotated >>> 17) | (rotated << 15)) >>> 0;
}

/**
 * Returns whether the block has only zeros from `at` to its end. Such a remainder is shorter than a
 * header, or was never written.
 */
function isZero(block: Buffer, at: number): boolean {
  return block.subarray(at).every((byte) => byte === 0);
}

/**
 * Whether the damaged record at this offset is the file's last, and ends in zeros. If more zeros
 * followed it, they could have replaced acknowledged records.
 */
function endsFileInZeros(block: Buffer, at: number): boolean {
  const end = at + headerBytes + block.readUInt16LE(at + 4);
  return end === block.length && end < blockBytes && block.at(-1) === 0;
}

/** Whether a record with one wrong bit begins here. */
function hasFlippedBit(block: Buffer, at: number, logNumber: number): boolean {
  const header = Buffer.from(block.subarray(at, at + headerBytes));
  for (let bit = 0; bit < headerBytes * 8; bit += 1) {
    const byte = at + (bit >>> 3);
    block.writeUInt8((block[byte] as number) ^ (1 << (bit & 7)), byte);
    const record = recordAt(block, at, logNumber);
    header.copy(block, at);
    if (record !== null) return true;
  }
  const isRecycled = recycledTypes.has(block[at + typeAt] as number);
  const start = at + (isRecycled ? recycledHeaderBytes : headerBytes);
  const end = start + block.readUInt16LE(at + 4);
  if (end > block.length) return false;
  const checksum = crc32c(block.subarray(at + typeAt, end));
  return isOneBitApart(checksum, checksumAt(block, at), end - at - typeAt);
}
