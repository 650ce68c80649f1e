/**
 * The pages of a bbolt file (go.etcd.io/bbolt, `internal/common`). Everything is little-endian.
 *
 *     page header     u64 id, u16 flags, u16 count, u32 overflow (further pages, without headers)
 *     branch element  u32 position, u32 key bytes, u64 child
 *     leaf element    u32 flags, u32 position, u32 key bytes, u32 value bytes
 *
 * A position counts from its element, and a value follows its key. Pages 0 and 1 are meta pages.
 * Only they have a checksum, so every other number is checked against its bounds before it is used.
 */
import { magic } from '../../../files/bolt-magic.ts';
import { readLE, writeLE } from '../words.ts';

export const pageHeaderBytes = 16;
export const elementBytes = 16;

export const PageFlag = { branch: 1, leaf: 2, meta: 4, freelist: 0x10 } as const;

/** The flag of a leaf element whose value is a bucket: u64 root page, u64 sequence. */
export const bucketFlag = 1;
export const bucketHeaderBytes = 16;

export const maxKeyBytes = 32_768;

export interface BoltMeta {
  readonly pageSize: number;
  /** The root page of the bucket that lists all others. */
  readonly root: number;
  /** Null if the free pages are not listed (NoFreelistSync). */
  readonly freelist: number | null;
  /** The first page that has never been used. */
  readonly pages: number;
  readonly txid: bigint;
}

const version = 2;
const noFreelist = 2n ** 64n - 1n;
const summedBytes = 56;

/** The part of a meta page that is in use, with the page header. */
export const metaBytes = pageHeaderBytes + summedBytes + 8;

export function encodeMeta({ pageSize, root, freelist, pages, txid }: BoltMeta): Buffer {
  const page = Buffer.alloc(metaBytes);
  writePageHeader(page, 0, { page: Number(txid % 2n), flags: PageFlag.meta, count: 0, pages: 1 });
  const meta = page.subarray(pageHeaderBytes);
  meta.writeUInt32LE(magic, 0);
  meta.writeUInt32LE(version, 4);
  meta.writeUInt32LE(pageSize, 8);
  writePageId(meta, 16, root);
  meta.writeBigUInt64LE(freelist === null ? noFreelist : BigInt(freelist), 32);
  writePageId(meta, 40, pages);
  meta.writeBigUInt64LE(txid, 48);
  meta.writeBigUInt64LE(fnv1a(meta.subarray(0, summedBytes)), summedBytes);
  return page;
}

/** Null if it is not a valid meta page. */
export function decodeMeta(page: Buffer): BoltMeta | null {
  if (page.length < metaBytes) return null;
  const meta = page.subarray(pageHeaderBytes, metaBytes);
  if (meta.readUInt32LE(0) !== magic || meta.readUInt32LE(4) !== version) return null;
  if (meta.readBigUInt64LE(summedBytes) !== fnv1a(meta.subarray(0, summedBytes))) return null;
  return {
    pageSize: meta.readUInt32LE(8),
    root: readPageId(meta, 16),
    freelist: meta.readBigUInt64LE(32) === noFreelist ? null : readPageId(meta, 32),
    pages: readPageId(meta, 40),
    txid: meta.readBigUInt64LE(48),
  };
}

/** What an invalid meta page said before one of its bits flipped; null if more is wrong with it. */
export function metaBeforeFlip(page: Buffer): BoltMeta | null {
  const copy = Buffer.from(page);
  for (let at = pageHeaderBytes; at < copy.length; at += 1) {
    const byte = copy.readUInt8(at);
    for (let bit = 0; bit < 8; bit += 1) {
      copy[at] = byte ^ (1 << bit);
      const meta = decodeMeta(copy);
      if (meta !== null) return meta;
    }
    copy[at] = byte;
  }
  return null;
}

function fnv1a(bytes: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}

/** An id above 2^53 loses digits, but is outside every file anyway. */
export function readPageId(bytes: Buffer, at: number): number {
  const low = readLE(bytes, at);
  const high = readLE(bytes, at + 4);
  // V8 would allocate the result of the multiplication, and all that is computed from it.
  return high === 0 ? low : low + high * 2 ** 32;
}

export function writePageId(bytes: Buffer, at: number, page: number): void {
  writeLE(bytes, page % 2 ** 32, at);
  writeLE(bytes, Math.floor(page / 2 ** 32), at + 4);
}

export function writePageHeader(
  bytes: Buffer,
  at: number,
  header: { page: number; flags: number; count: number; pages: number },
): void {
  writePageId(bytes, at, header.page);
  bytes.writeUInt16LE(header.flags, at + 8);
  bytes.writeUInt16LE(header.count, at + 10);
  writeLE(bytes, header.pages - 1, at + 12);
}

/** A branch or a leaf in memory. All of its elements lie within `bytes`. */
export interface TreePage {
  readonly bytes: Buffer;
  /** Where its header is in `bytes`. */
  readonly start: number;
  readonly isLeaf: boolean;
  readonly count: number;
  /** 0 for a leaf that lies inside its bucket's value. */
  readonly page: number;
  readonly pages: number;
  /** The bytes that it needs, from its header on. */
  readonly used: number;
}

export function elementAt({ start }: TreePage, i: number): number {
  return start + pageHeaderBytes + i * elementBytes;
}

/** Where the key of element `i` begins in the page's `bytes`. */
export function keyStart(node: TreePage, i: number): number {
  const element = elementAt(node, i);
  return element + readLE(node.bytes, element + (node.isLeaf ? 4 : 0));
}

export function keyBytes(node: TreePage, i: number): number {
  return readLE(node.bytes, elementAt(node, i) + (node.isLeaf ? 8 : 4));
}

/** A key as a string with one character for each byte, so that keys compare as bbolt's do. */
export function keyOf(node: TreePage, i: number): string {
  const start = keyStart(node, i);
  return node.bytes.toString('latin1', start, start + keyBytes(node, i));
}

export function childOf(branch: TreePage, i: number): number {
  return readPageId(branch.bytes, elementAt(branch, i) + 8);
}

export function valueBytes(leaf: TreePage, i: number): number {
  return readLE(leaf.bytes, elementAt(leaf, i) + 12);
}

export function isBucket(leaf: TreePage, i: number): boolean {
  return (readLE(leaf.bytes, elementAt(leaf, i)) & bucketFlag) !== 0;
}

/** An element of a leaf. */
export interface Item {
  /** As {@link keyOf} gives it. */
  readonly key: string;
  readonly value: Buffer;
  readonly isBucket?: boolean;
}

/** Its value shares the leaf's bytes. */
export function itemOf(leaf: TreePage, i: number): Item {
  const start = keyStart(leaf, i) + keyBytes(leaf, i);
  const value = leaf.bytes.subarray(start, start + valueBytes(leaf, i));
  return { key: keyOf(leaf, i), value, isBucket: isBucket(leaf, i) };
}

export function itemsIn(leaf: TreePage): Item[] {
  return Array.from({ length: leaf.count }, (_, i) => itemOf(leaf, i));
}

/** Shares the leaf's bytes. It costs a fraction of {@link itemOf}, which makes a string. */
export function keyAndValue(leaf: TreePage, i: number): Uint8Array {
  const { buffer, byteOffset } = leaf.bytes;
  return new Uint8Array(
    buffer,
    byteOffset + keyStart(leaf, i),
    keyBytes(leaf, i) + valueBytes(leaf, i),
  );
}

/** Such items could make a small file say more than any reader can read. */
export function hasOverlappingItems(leaf: TreePage): boolean {
  let bytes = pageHeaderBytes;
  for (let i = 0; i < leaf.count; i += 1)
    bytes += elementBytes + keyBytes(leaf, i) + valueBytes(leaf, i);
  return bytes > leaf.used;
}

/** Whether each key is above the one before it. */
export function hasOrderedKeys(node: TreePage): boolean {
  const { bytes, count } = node;
  let [low, lowBytes] = [0, 0];
  for (let i = 0; i < count; i += 1) {
    const high = keyStart(node, i) | 0;
    const highBytes = keyBytes(node, i) | 0;
    const shared = Math.min(lowBytes, highBytes);
    let at = 0;
    while (at < shared && bytes[low + at] === bytes[high + at]) at += 1;
    const isAbove =
      at < shared ? (bytes[high + at] as number) > (bytes[low + at] as number) : highBytes > shared;
    if (i > 0 && !isAbove) return false;
    low = high;
    lowBytes = highBytes;
  }
  return true;
}

/**
 * How many bytes the page at `start` needs, as far as `bytes` shows it up to `end`. If that is more
 * than there is, ask again with that many.
 */
export function bytesNeeded(bytes: Buffer, start: number, end: number): number {
  const isLeaf = bytes.readUInt16LE(start + 8) === PageFlag.leaf;
  const table = start + pageHeaderBytes + bytes.readUInt16LE(start + 10) * elementBytes;
  if (table > end) return table - start;
  let needed = table;
  for (let at = start + pageHeaderBytes; at < table; at += elementBytes) {
    const both = readLE(bytes, at + 4) + readLE(bytes, at + (isLeaf ? 8 : 0));
    needed = Math.max(needed, at + both + (isLeaf ? readLE(bytes, at + 12) : 0));
  }
  return needed - start;
}
