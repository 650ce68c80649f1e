/**
 * Entries of more than 8 MiB are stored in pieces, because a database and its binding make up to
 * nine copies of each value on its way:
 *
 *     chunk      the first piece; the entry's header says how many bytes there are
 *     piece 1…   the rest, each under the same index and its own number
 *
 * A database with such an entry has a format version of its own, which earlier releases refuse.
 * Databases without one keep theirs.
 *
 * A live instance writes the pieces before the chunk. Pieces that a crash leaves belong to no
 * chunk. Readers skip them, and they are removed with the entries around them.
 */
import { canonicalBytes, entryHeaderBytes, type EntryBatch } from '../entry-batch.ts';
import type { StoredChunk } from './chunk-store.ts';

/** Far above what Raft libraries write, so that hardly any database needs the newer format. */
const maxWholeBytes = 8 * 1024 * 1024;
/**
 * In a live instance each piece is synced separately, and up to nine copies of it are in memory.
 */
const pieceBytes = 2 * 1024 * 1024;

/** No family takes a larger payload. A header that says more is damaged. */
const mostBytes = entryHeaderBytes + 2 ** 30;

/** Where a canonical header has the payload's length. */
const lengthOffset = 12;

/** @param batch a batch of one entry; the result is null if that entry is not large */
export function cutLargeEntry(batch: EntryBatch): StoredChunk[] | null {
  const bytes = canonicalBytes(batch);
  if (batch.count !== 1 || bytes.length <= maxWholeBytes) return null;
  const { firstIndex } = batch;
  return Array.from({ length: Math.ceil(bytes.length / pieceBytes) }, (_, piece) => {
    const start = piece * pieceBytes;
    return { firstIndex, piece, bytes: bytes.subarray(start, start + pieceBytes) };
  });
}

/** Whether a chunk is only the beginning of its entry. */
export function isBeginning({ piece, bytes }: StoredChunk): boolean {
  const size = entryBytes(bytes);
  return piece === 0 && size > bytes.length && size <= mostBytes;
}

function entryBytes(bytes: Buffer): number {
  return bytes.length < entryHeaderBytes ? 0 : entryHeaderBytes + bytes.readUInt32BE(lengthOffset);
}

/** Puts the pieces of large entries together, as they come from the store in order. */
export class PieceJoiner {
  #entry: { readonly firstIndex: bigint; readonly bytes: Buffer; filled: number } | null = null;
  #nextPiece = 0;

  /** The chunk that this piece completes; null while pieces are missing. */
  add(chunk: StoredChunk): StoredChunk | null {
    const { firstIndex, piece, bytes } = chunk;
    if (piece === 0) {
      this.#entry = null;
      if (!isBeginning(chunk)) return chunk;
      this.#entry = { firstIndex, bytes: Buffer.allocUnsafeSlow(entryBytes(bytes)), filled: 0 };
      this.#nextPiece = 0;
    }
    const entry = this.#entry;
    const isNext = entry?.firstIndex === firstIndex && this.#nextPiece === piece;
    if (!isNext || entry.filled + bytes.length > entry.bytes.length) return null;
    entry.filled += bytes.copy(entry.bytes, entry.filled);
    this.#nextPiece += 1;
    if (entry.filled < entry.bytes.length) return null;
    this.#entry = null;
    return { firstIndex, piece: 0, bytes: entry.bytes };
  }
}
