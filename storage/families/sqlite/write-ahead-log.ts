/**
 * Looks for damage in SQLite's write-ahead log before SQLite opens it. SQLite drops everything from
 * the first frame with a wrong checksum, as if a crash had torn it
 * (https://sqlite.org/fileformat2.html#the_write_ahead_log).
 *
 *     header   32 bytes: magic, version, page size, sequence, two salts, checksum
 *     frame    24 bytes: page number, pages after a commit or 0, the salts, checksum; the page
 *
 * The checksum runs through all frames. Frames of an earlier log, with other salts, may follow the
 * last one. A commit is synced before the next transaction writes, so a transaction after a damaged
 * frame shows that this frame had been acknowledged, and so does a single flipped bit, which no
 * crash leaves.
 */
import { fail } from '../../../core/errors.ts';
import { isErrno } from '../../files/durable-files.ts';
import type { FileHandle } from '../../files/file-layer.ts';
import { nodeFileLayer } from '../../files/node-file-layer.ts';
import {
  isOneBitApart,
  isSameChecksum,
  walChecksum,
  type WalChecksum,
  type Words,
} from './wal-checksum.ts';

const headerBytes = 32;
const frameHeaderBytes = 24;
/** The last bit of the magic says how words are read for checksums. */
const magic = 0x377f0682;
/** Frames are read in groups of about this many bytes. */
const readBytes = 1024 * 1024;

/** @throws `data.corrupt` naming the log and where it is damaged */
export async function requireIntactLog(path: string): Promise<void> {
  const file = await nodeFileLayer.open(path, 'read').catch((error: unknown) => {
    if (isErrno(error, 'ENOENT')) return null;
    throw error;
  });
  if (file === null) return;
  try {
    const header = await read(file, 0, headerBytes);
    if (header.length < headerBytes) return;
    if (!isHeader(header)) return await refuseDamagedHeader(path, file, header);
    const walk = new FrameWalk(path, header);
    const step = Math.max(1, Math.floor(readBytes / walk.frameBytes)) * walk.frameBytes;
    for (let at = headerBytes; ; at += step) {
      const frames = await read(file, at, step);
      for (let i = 0; i + walk.frameBytes <= frames.length; i += walk.frameBytes) {
        walk.frame(frames.subarray(i, i + walk.frameBytes), at + i);
      }
      if (frames.length < step) return;
    }
  } finally {
    await file.close();
  }
}

async function read(file: FileHandle, position: number, length: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(length);
  let filled = 0;
  while (filled < length) {
    const got = await file.read(bytes, filled, length - filled, position + filled);
    if (got === 0) break;
    filled += got;
  }
  return bytes.subarray(0, filled);
}

function checksumAt(bytes: Buffer, at: number): WalChecksum {
  return { first: bytes.readUInt32BE(at), second: bytes.readUInt32BE(at + 4) };
}

function wordsOf(header: Buffer, bytes: Buffer): Words {
  return { bytes, isBigEndian: (header.readUInt32BE(0) & 1) === 1 };
}

function isHeader(header: Buffer): boolean {
  if ((header.readUInt32BE(0) & ~1) >>> 0 !== magic) return false;
  const range = { from: 0, to: 24, before: { first: 0, second: 0 } };
  return isSameChecksum(walChecksum(wordsOf(header, header), range), checksumAt(header, 24));
}

/**
 * SQLite syncs the header before the first frame. A header that a crash has torn is followed only
 * by frames of the previous log, with other salts.
 */
async function refuseDamagedHeader(path: string, file: FileHandle, header: Buffer): Promise<void> {
  const frame = await read(file, headerBytes, frameHeaderBytes);
  const hasFrames =
    frame.length === frameHeaderBytes && header.subarray(16, 24).equals(frame.subarray(8, 16));
  if (hasFrames || hasFlippedBit(header)) throw damaged(path, 0);
}

function hasFlippedBit(header: Buffer): boolean {
  const tried = Buffer.from(header);
  for (let bit = 0; bit < headerBytes * 8; bit += 1) {
    const byte = header[bit >>> 3] as number;
    tried[bit >>> 3] = byte ^ (1 << (bit & 7));
    if (isHeader(tried)) return true;
    tried[bit >>> 3] = byte;
  }
  return false;
}

class FrameWalk {
  readonly frameBytes: number;
  readonly #path: string;
  readonly #header: Buffer;
  /**
   * The checksum that the previous frame states. It is valid even if that frame's page is damaged.
   */
  #before: WalChecksum;
  #damagedAt: number | null = null;
  /** Whether a transaction has ended at or after the damaged frame. */
  #isCommitted = false;

  constructor(path: string, header: Buffer) {
    this.#path = path;
    this.#header = header;
    this.#before = checksumAt(header, 24);
    this.frameBytes = frameHeaderBytes + header.readUInt32BE(8);
  }

  frame(frame: Buffer, position: number): void {
    const saltBits = bitsApart(this.#header.subarray(16, 24), frame.subarray(8, 16));
    // The frame belongs to another log, or is damaged, which the following frames reveal.
    const isOurs = saltBits <= 1;
    const stored = checksumAt(frame, 16);
    const actual = isOurs ? this.#checksum(frame) : null;
    this.#before = stored;
    const isCommit = frame.readUInt32BE(4) !== 0;
    if (saltBits === 0 && actual !== null && isSameChecksum(actual, stored)) {
      if (this.#isCommitted) throw damaged(this.#path, this.#damagedAt ?? position);
      this.#isCommitted = this.#damagedAt !== null && isCommit;
      return;
    }
    if (this.#damagedAt !== null) return;
    if (actual !== null && this.#isFlipped({ saltBits, actual, stored })) {
      throw damaged(this.#path, position);
    }
    this.#damagedAt = position;
    this.#isCommitted = isOurs && isCommit;
  }

  #checksum(frame: Buffer): WalChecksum {
    const words = wordsOf(this.#header, frame);
    const before = walChecksum(words, { from: 0, to: 8, before: this.#before });
    return walChecksum(words, { from: frameHeaderBytes, to: frame.length, before });
  }

  /** Whether all but one bit of a frame is right. */
  #isFlipped(found: { saltBits: number; actual: WalChecksum; stored: WalChecksum }): boolean {
    const { saltBits, actual, stored } = found;
    if (saltBits === 1) return isSameChecksum(actual, stored);
    const ofChecksum = bitsOf(actual.first ^ stored.first) + bitsOf(actual.second ^ stored.second);
    const summed = this.frameBytes - frameHeaderBytes + 8;
    return ofChecksum === 1 || isOneBitApart(actual, stored, summed);
  }
}

function bitsApart(a: Buffer, b: Buffer): number {
  return a.reduce((sum, byte, i) => sum + bitsOf(byte ^ (b[i] as number)), 0);
}

function bitsOf(value: number): number {
  let bits = 0;
  for (let left = value >>> 0; left !== 0; left = (left & (left - 1)) >>> 0) bits += 1;
  return bits;
}

function damaged(file: string, offset: number): Error {
  const reason = 'a frame that had been acknowledged is damaged';
  return fail('data.corrupt', { file, offset, reason });
}
