/**
 * The contents of a bbolt file as one stream of bytes, which does not depend on its pages. Each
 * item is `<k or b><key length>,<value length>:<key><value>`. A bucket has its sequence as its
 * value, and is followed by its own items and a full stop. The digest is the stream's SHA-256.
 */
import { createHash, hash as hashOf, type Hash } from 'node:crypto';

import { ownMemory } from '../../../bulk/buffer-pool.ts';
import type { DatabaseDigest } from '../../../external-database.ts';
import type { BoltFile, Bucket } from './bolt-file.ts';
import {
  bucketHeaderBytes,
  isBucket,
  itemOf,
  keyAndValue,
  keyBytes,
  keyStart,
  valueBytes,
  type TreePage,
} from './pages.ts';

/** Summaries that stand for the parts of the stream that consecutive leaves hold. */
export interface Summaries {
  /** The length of each part, which is never 0. */
  readonly sizes: Uint32Array;
  /** The first {@link hashBytes} of each part's {@link summaryHash}. */
  readonly hashes: Buffer;
}

export const summaryHash = 'sha256';
export const hashBytes = 16;

/** The part of a BucketWalk that this file needs. */
interface Walk {
  readonly file: BoltFile;
  leaves(bucket: Bucket): AsyncIterable<readonly TreePage[]>;
  /** Only a SummaryWalk has this method. */
  summaries?(bucket: Bucket): AsyncIterable<Summaries | TreePage> | null;
}

type Piece = Buffer | Summaries;

/** `k`, two lengths of up to ten digits, a comma and a colon. */
const maxLabelBytes = 23;
const [k, comma, colon, zero] = [0x6b, 0x2c, 0x3a, 0x30];

function writeDecimal(target: Buffer, value: number, start: number): number {
  let end = start + 1;
  for (let above = 10; above <= value; above *= 10) end += 1;
  for (let at = end - 1, rest = value; at >= start; at -= 1, rest = (rest / 10) >>> 0)
    target[at] = zero + (rest % 10);
  return end;
}

/** Writes what precedes the key and the value of an item that is not a bucket. */
function writeLabel(leaf: TreePage, i: number, target: Buffer, start: number): number {
  target[start] = k;
  let at = writeDecimal(target, keyBytes(leaf, i), start + 1);
  target[at] = comma;
  at = writeDecimal(target, valueBytes(leaf, i), at + 1);
  target[at] = colon;
  return at + 1;
}

/** The memory that {@link writeKeys} needs. */
export function roomForKeys({ count, used }: TreePage): number {
  return count * maxLabelBytes + 2 * used;
}

/**
 * Writes a leaf's part of the stream, and returns its end, or null if the leaf holds a bucket. The
 * leaf is first copied behind that part, because a copy within one buffer needs no view.
 * @param leaf a leaf whose items do not overlap
 */
export function writeKeys(leaf: TreePage, target: Buffer, start: number): number | null {
  const { bytes, count, used } = leaf;
  const copy = start + count * maxLabelBytes + used;
  bytes.copy(target, copy, leaf.start, leaf.start + used);
  let at = start;
  for (let i = 0; i < count; i += 1) {
    if (isBucket(leaf, i)) return null;
    at = writeLabel(leaf, i, target, at);
    const from = copy + keyStart(leaf, i) - leaf.start;
    const length = keyBytes(leaf, i) + valueBytes(leaf, i);
    target.copyWithin(at, from, from + length);
    at += length;
  }
  return at;
}

/** A piece ends at the first item after this many bytes. */
const pieceBytes = 256 * 1024;

class Contents {
  readonly counts = { buckets: 0, keys: 0 };
  readonly #walk: Walk;
  #bytes: Buffer = Buffer.alloc(0);
  /** The memory of the previous piece. */
  #spare: Buffer = Buffer.alloc(0);
  #used = 0;

  constructor(walk: Walk) {
    this.#walk = walk;
  }

  /**
   * Yields the stream in pieces, none of which is empty. A piece is valid until two more have been
   * requested.
   */
  async *pieces(): AsyncGenerator<Piece, void> {
    yield* this.#ofBucket(await this.#walk.file.rootBucket());
    yield this.#take();
  }

  async *#ofBucket(bucket: Bucket): AsyncGenerator<Piece, void> {
    for await (const leaves of this.#walk.leaves(bucket)) yield* this.#ofLeaves(leaves);
    this.#add('.');
  }

  async *#ofLeaves(leaves: readonly TreePage[]): AsyncGenerator<Piece, void> {
    for (let next = 0; next < leaves.length;) {
      const end = this.#addLeaves(leaves, next);
      if (end === next) yield* this.#ofItems(leaves[next] as TreePage);
      next = Math.max(end, next + 1);
      if (this.#used >= pieceBytes) yield this.#take();
    }
  }

  /**
   * Adds leaves until the piece is full, or a leaf is large or holds a bucket. Returns the index of
   * the next leaf.
   */
  #addLeaves(leaves: readonly TreePage[], first: number): number {
    let next = first;
    for (; next < leaves.length && this.#used < pieceBytes; next += 1) {
      const leaf = leaves[next] as TreePage;
      if (leaf.used > pieceBytes) break;
      this.#makeRoom(roomForKeys(leaf));
      const end = writeKeys(leaf, this.#bytes, this.#used);
      if (end === null) break;
      this.#used = end;
      this.counts.keys += leaf.count;
    }
    return next;
  }

  async *#ofItems(leaf: TreePage): AsyncGenerator<Piece, void> {
    for (let i = 0; i < leaf.count; i += 1) {
      if (isBucket(leaf, i)) yield* this.#ofInner(leaf, i);
      else yield* this.#ofKey(leaf, i);
      if (this.#used >= pieceBytes) yield this.#take();
    }
  }

  async *#ofInner(leaf: TreePage, i: number): AsyncGenerator<Piece, void> {
    const { key, value } = itemOf(leaf, i);
    const sequence = value.subarray(8, bucketHeaderBytes);
    this.#add(`b${key.length},${sequence.length}:${key}`, sequence);
    this.counts.buckets += 1;
    const bucket = await this.#walk.file.bucketIn(value);
    const summaries = this.#walk.summaries?.(bucket);
    yield* summaries == null ? this.#ofBucket(bucket) : this.#ofSummaries(summaries);
  }

  async *#ofSummaries(parts: AsyncIterable<Summaries | TreePage>): AsyncGenerator<Piece, void> {
    for await (const part of parts) {
      if ('page' in part) yield* this.#ofLeaves([part]);
      else yield* this.#used > 0 ? [this.#take(), part] : [part];
    }
    this.#add('.');
  }

  *#ofKey(leaf: TreePage, i: number): Generator<Buffer, void> {
    const bytes = keyAndValue(leaf, i);
    this.#makeRoom(maxLabelBytes);
    this.#used = writeLabel(leaf, i, this.#bytes, this.#used);
    this.counts.keys += 1;
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      this.#add('', bytes.subarray(at, at + pieceBytes));
      if (this.#used >= pieceBytes) yield this.#take();
    }
  }

  #add(label: string, bytes?: Uint8Array): void {
    this.#makeRoom(label.length + (bytes?.length ?? 0));
    this.#used += this.#bytes.write(label, this.#used, 'latin1');
    if (bytes === undefined) return;
    this.#bytes.set(bytes, this.#used);
    this.#used += bytes.length;
  }

  #makeRoom(bytes: number): void {
    if (this.#used + bytes <= this.#bytes.length) return;
    const larger = ownMemory(this.#used + bytes + pieceBytes);
    this.#bytes.copy(larger, 0, 0, this.#used);
    this.#bytes = larger;
  }

  #take(): Buffer {
    const piece = this.#bytes.subarray(0, this.#used);
    [this.#bytes, this.#spare, this.#used] = [this.#spare, this.#bytes, 0];
    return piece;
  }
}

/** @param seen receives each piece */
export async function digestContents(
  walk: Walk,
  seen: (piece: Buffer) => Promise<void> = async () => {},
): Promise<DatabaseDigest> {
  const [contents, hash] = [new Contents(walk), createHash('sha256')];
  for await (const piece of contents.pieces()) {
    if (!Buffer.isBuffer(piece)) throw new TypeError('a summary cannot be digested');
    hash.update(piece);
    await seen(piece);
  }
  return { digest: hash.digest('hex'), ...contents.counts };
}

/** Compares a piece with the bytes of the other file, which come in parts. */
class Expected {
  readonly #piece: Piece;
  /** The next byte, or the next summary. */
  #next = 0;
  /** The partial hash of a summary whose bytes come in several parts. */
  #begun: { readonly hash: Hash; left: number } | null = null;

  constructor(piece: Piece) {
    this.#piece = piece;
  }

  get isMet(): boolean {
    return this.#next === (Buffer.isBuffer(this.#piece) ? this.#piece : this.#piece.sizes).length;
  }

  /** Compares bytes from `start` on, and returns where they end, or null if they differ. */
  take(bytes: Buffer, start: number): number | null {
    const piece = this.#piece;
    if (!Buffer.isBuffer(piece)) return this.#takeSummarized(piece, bytes, start);
    const from = this.#next;
    this.#next = Math.min(piece.length, from + bytes.length - start);
    const end = start + this.#next - from;
    return bytes.compare(piece, from, this.#next, start, end) === 0 ? end : null;
  }

  #takeSummarized({ sizes, hashes }: Summaries, bytes: Buffer, start: number): number | null {
    let at = start;
    for (; at < bytes.length && this.#next < sizes.length; this.#next += 1) {
      const left = this.#begun?.left ?? sizes[this.#next] ?? 0;
      const part = bytes.subarray(at, at + left);
      at += part.length;
      if (part.length < left) {
        const hash = (this.#begun?.hash ?? createHash(summaryHash)).update(part);
        this.#begun = { hash, left: left - part.length };
        break;
      }
      const digest =
        this.#begun?.hash.update(part).digest('binary') ?? hashOf(summaryHash, part, 'binary');
      this.#begun = null;
      for (let i = 0; i < hashBytes; i += 1)
        if (hashes[this.#next * hashBytes + i] !== digest.charCodeAt(i)) return null;
    }
    return at;
  }
}

/**
 * Compares all contents of both files, and hashes only one of the files. Returns their digest, or
 * null if they differ.
 * @param other may be a SummaryWalk
 */
export async function compareContents(one: Walk, other: Walk): Promise<DatabaseDigest | null> {
  const others = new Contents(other).pieces();
  let expected = new Expected(Buffer.alloc(0));
  let isEqual = true;
  const compare = async (piece: Buffer): Promise<void> => {
    for (let at = 0; isEqual && at < piece.length;) {
      const next = expected.isMet ? (await others.next()).value : undefined;
      if (next !== undefined) expected = new Expected(next);
      const end = expected.take(piece, at) ?? at;
      isEqual = end > at;
      at = end;
    }
  };
  try {
    const digest = await digestContents(one, compare);
    return isEqual && expected.isMet && (await others.next()).done === true ? digest : null;
  } finally {
    await others.return();
  }
}
