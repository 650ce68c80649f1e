/**
 * The contents of a bbolt file as one stream of bytes, which does not depend on its pages. Each
 * item is `<k or b><key length>,<value length>:<key><value>`. A bucket has its sequence as its
 * value, and is followed by its own items and a full stop. The digest is the stream's SHA-256.
 */
import { createHash } from 'node:crypto';

import { ownMemory } from '../../../bulk/buffer-pool.ts';
import { nativePart } from '../../../bulk/native-addon.ts';
import type { DatabaseDigest } from '../../../external-database.ts';
import type { BoltFile, Bucket } from './bolt-file.ts';
import {
  bucketHeaderBytes,
  isBucket,
  itemOf,
  keyAndValue,
  keyBytes,
  valueBytes,
  type TreePage,
} from './pages.ts';

/** Stands for a leaf's part of the stream. */
export interface Summary {
  readonly size: number;
  /** The beginning of that part's {@link summaryHash}. */
  readonly hash: Buffer;
}

export const summaryHash = 'sha256';

/** A BucketWalk. */
interface Walk {
  readonly file: BoltFile;
  leaves(bucket: Bucket): AsyncIterable<readonly TreePage[]>;
  /** Only a SummaryWalk has it. */
  summaries?(bucket: Bucket): AsyncIterable<Summary | TreePage> | null;
}

type Piece = Buffer | Summary;

/** What precedes the key and the value of an item that is not a bucket. */
export function keyLabel(leaf: TreePage, i: number): string {
  return `k${keyBytes(leaf, i)},${valueBytes(leaf, i)}:`;
}

/** A piece ends at the first item or part of a group of leaves after this many bytes. */
const pieceBytes = 256 * 1024;
const partBytes = pieceBytes / 4;
/** An item's label is at most 18 bytes long, and its element in the page 16. */
const labelExcess = 2;

function* inParts(leaves: readonly TreePage[]): Generator<readonly TreePage[]> {
  for (let from = 0, to = 0; from < leaves.length; from = to) {
    for (let bytes = 0; to < leaves.length && bytes < partBytes; to += 1)
      bytes += leaves[to]?.used ?? 0;
    yield leaves.slice(from, to);
  }
}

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

  /** No piece is empty. Each is valid until the one after the next is requested. */
  async *pieces(): AsyncGenerator<Piece, void> {
    yield* this.#ofBucket(await this.#walk.file.rootBucket());
    yield this.#take();
  }

  async *#ofBucket(bucket: Bucket): AsyncGenerator<Piece, void> {
    for await (const group of this.#walk.leaves(bucket)) {
      for (const leaves of inParts(group)) {
        if (!this.#addNatively(leaves)) yield* this.#ofLeaves(leaves);
        if (this.#used >= pieceBytes) yield this.#take();
      }
    }
    this.#add('.');
  }

  async *#ofLeaves(leaves: readonly TreePage[]): AsyncGenerator<Piece, void> {
    for (const leaf of leaves) {
      for (let i = 0; i < leaf.count; i += 1) {
        if (isBucket(leaf, i)) yield* this.#ofInner(leaf, i);
        else if (valueBytes(leaf, i) > pieceBytes) yield* this.#ofLargeKey(leaf, i);
        else this.#addKey(leaf, i, keyAndValue(leaf, i));
        if (this.#used >= pieceBytes) yield this.#take();
      }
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

  async *#ofSummaries(parts: AsyncIterable<Summary | TreePage>): AsyncGenerator<Piece, void> {
    for await (const part of parts) {
      if ('page' in part) yield* this.#ofLeaves([part]);
      else yield* this.#used > 0 ? [this.#take(), part] : [part];
    }
    this.#add('.');
  }

  *#ofLargeKey(leaf: TreePage, i: number): Generator<Buffer, void> {
    const bytes = keyAndValue(leaf, i);
    this.#addKey(leaf, i);
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      this.#add('', bytes.subarray(at, at + pieceBytes));
      yield this.#take();
    }
  }

  #addKey(leaf: TreePage, i: number, bytes?: Uint8Array): void {
    this.#add(keyLabel(leaf, i), bytes);
    this.counts.keys += 1;
  }

  /** False if the leaves have a bucket, or are otherwise left to TypeScript. */
  #addNatively(leaves: readonly TreePage[]): boolean {
    const source = leaves[0]?.bytes;
    if (nativePart === null || source === undefined) return false;
    const starts = new Uint32Array(leaves.length);
    let [keys, room] = [0, 0];
    for (const [i, { bytes, start, count, used }] of leaves.entries()) {
      if (bytes !== source) return false;
      starts[i] = start;
      keys += count;
      room += used + labelExcess * count;
    }
    if (room > pieceBytes) return false;
    this.#makeRoom(room);
    const added = nativePart.listKeys(source, starts, this.#bytes.subarray(this.#used));
    if (added < 0) return false;
    this.#used += added;
    this.counts.keys += keys;
    return true;
  }

  #add(label: string, bytes?: Uint8Array): void {
    this.#makeRoom(label.length + (bytes?.length ?? 0));
    // For a few characters, a loop is faster than `Buffer.write`.
    for (let i = 0; i < label.length; i += 1) this.#bytes[this.#used + i] = label.charCodeAt(i);
    this.#used += label.length;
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

interface Hash {
  add(bytes: Uint8Array): Promise<void>;
  hex(): string;
}

/** Hashes on another thread, unless the file is only in memory. */
function newHash({ handle }: BoltFile): Hash {
  const hash = createHash('sha256');
  const here: Hash = {
    add: async (bytes) => void hash.update(bytes),
    hex: () => hash.digest('hex'),
  };
  return (handle.descriptor === undefined ? null : nativePart?.newSha256()) ?? here;
}

/** @param seen receives each piece while it is being hashed */
export async function digestContents(
  walk: Walk,
  seen: (piece: Buffer) => Promise<void> = async () => {},
): Promise<DatabaseDigest> {
  const [contents, hash] = [new Contents(walk), newHash(walk.file)];
  let hashing = Promise.resolve();
  try {
    for await (const piece of contents.pieces()) {
      if (!Buffer.isBuffer(piece)) throw new TypeError('a summary cannot be digested');
      await hashing;
      hashing = hash.add(piece);
      // Its failure is reported when it is awaited.
      hashing.catch(() => {});
      await seen(piece);
    }
  } finally {
    await hashing;
  }
  return { digest: hash.hex(), ...contents.counts };
}

/** Compares a piece with the bytes of the other file, which come in parts. */
class Expected {
  readonly #piece: Piece;
  readonly #hash = createHash(summaryHash);
  left: number;

  constructor(piece: Piece) {
    this.#piece = piece;
    this.left = Buffer.isBuffer(piece) ? piece.length : piece.size;
  }

  /** False once the piece is known to differ. @param part at most {@link left} bytes */
  take(part: Buffer): boolean {
    const piece = this.#piece;
    this.left -= part.length;
    if (Buffer.isBuffer(piece)) {
      const end = piece.length - this.left;
      return part.compare(piece, end - part.length, end) === 0;
    }
    this.#hash.update(part);
    return this.left > 0 || piece.hash.compare(this.#hash.digest(), 0, piece.hash.length) === 0;
  }
}

/**
 * Reads both files in full, and hashes only one. Returns their digest, or null if they differ.
 * @param other may be a SummaryWalk
 */
export async function compareContents(one: Walk, other: Walk): Promise<DatabaseDigest | null> {
  const others = new Contents(other).pieces();
  let expected = new Expected(Buffer.alloc(0));
  let isEqual = true;
  const compare = async (piece: Buffer): Promise<void> => {
    for (let at = 0; isEqual && at < piece.length;) {
      const next = expected.left === 0 ? (await others.next()).value : undefined;
      if (next !== undefined) expected = new Expected(next);
      const part = piece.subarray(at, at + expected.left);
      isEqual = part.length > 0 && expected.take(part);
      at += part.length;
    }
  };
  try {
    const digest = await digestContents(one, compare);
    return isEqual && expected.left === 0 && (await others.next()).done === true ? digest : null;
  } finally {
    await others.return();
  }
}
