/** Cutting batches into chunks for the database, and making batches of what is read from it. */
import { hasCode } from '../../core/errors.ts';
import {
  canonicalBytes,
  endWithin,
  offsetAt,
  parseCanonicalRun,
  sliceBatch,
  type EntryBatch,
} from '../entry-batch.ts';
import type { NewChunk, StoredChunk } from './chunk-store.ts';
import { cutLargeEntry } from './large-entries.ts';

/**
 * Bytes of a chunk. Larger ones gain little in bulk work; cutting a suffix rewrites at most one. A
 * chunk that arrives packed from an image keeps its size, 512 KiB.
 */
export const chunkBytes = 256 * 1024;

/** Leaves of the state digest: a chunk that ends where a leaf ends is digested without a copy. */
const alignment = 64n;

/**
 * The batch in chunks: at most {@link chunkBytes} each, except for a single larger entry, ending at
 * a multiple of 64 if the chunk spans one. A large entry is split into pieces.
 */
export function cutChunks(batch: EntryBatch): NewChunk[] {
  const chunks: NewChunk[] = [];
  for (let start = 0; start < batch.count;) {
    const end = chunkEnd(batch, start);
    const run = sliceBatch(batch, start, end);
    chunks.push(...(cutLargeEntry(run) ?? [chunkOf(run)]));
    start = end;
  }
  return chunks;
}

/** All of the batch as one chunk. */
export function chunkOf(batch: EntryBatch): NewChunk {
  const { firstIndex, packed } = batch;
  return { firstIndex, piece: 0, bytes: canonicalBytes(batch), ...(packed && { packed }) };
}

function chunkEnd(batch: EntryBatch, start: number): number {
  const end = Math.max(start + 1, endWithin(batch, start, chunkBytes));
  if (end === batch.count) return end;
  const beyond = Number((batch.firstIndex + BigInt(end)) % alignment);
  return end - beyond > start ? end - beyond : end;
}

/**
 * The entries of a stored chunk; the batch shares its bytes. Null when its bytes are not a run of
 * canonical entries that begins at its key.
 */
export function parseChunk({ bytes, firstIndex }: StoredChunk): EntryBatch | null {
  if (bytes.length === 0) return null;
  try {
    return parseCanonicalRun(bytes, firstIndex);
  } catch (error) {
    if (hasCode(error, 'log.invalid-batch')) return null;
    throw error;
  }
}

/** One batch of several that follow each other; the bytes are copied. */
export function joinBatches(batches: readonly EntryBatch[]): EntryBatch {
  const [first] = batches;
  if (first !== undefined && batches.length === 1) return first;
  const bytes = Buffer.concat(
    batches.map((b) => b.bytes.subarray(offsetAt(b, 0), offsetAt(b, b.count))),
  );
  const count = batches.reduce((sum, batch) => sum + batch.count, 0);
  const offsets = new Uint32Array(count + 1);
  let entry = 0;
  let base = 0;
  for (const batch of batches) {
    const start = offsetAt(batch, 0);
    for (let i = 0; i < batch.count; i += 1) offsets[entry++] = base + offsetAt(batch, i) - start;
    base += offsetAt(batch, batch.count) - start;
  }
  offsets[count] = base;
  return { firstIndex: first?.firstIndex ?? 0n, count, bytes, offsets };
}
