/**
 * Finds writes that are neither in a listed table nor in a write-ahead log. That is the result if a
 * MANIFEST loses the edit of a flush, after RocksDB has deleted the flushed log. RocksDB would open
 * the database without those writes, but with later ones, and delete the table that holds them.
 *
 * Each change of a key has the next sequence number, a failed write uses none, and no release has
 * bypassed the log. So the live logs must continue the tables without a gap. Empty logs prove
 * nothing. The database then ends early, which the vote file shows (engines/vote-file.ts).
 */
import { tableName, type Manifest } from './manifest.ts';

/** A batch begins with its first sequence number (u64), and its count of changes (u32). */
const batchHeaderBytes = 12;

/** Follows the sequence numbers through the live logs. */
export class WriteSequence {
  hasWrites = false;
  hasGap = false;
  #next: number;

  constructor({ flushedSequence }: Manifest) {
    this.#next = flushedSequence + 1;
  }

  add(batch: Buffer): void {
    if (batch.length <= batchHeaderBytes) return;
    const first = Number(batch.readBigUInt64LE());
    this.hasWrites = true;
    this.hasGap ||= first > this.#next;
    this.#next = Math.max(this.#next, first + batch.readUInt32LE(8));
  }
}

/**
 * Whether the MANIFEST has lost the edit with which RocksDB 7.8 flushed the logs at its opening.
 * That may leave no gap, because 7.8 inherits the sequence number that 6.17 has overstated. The
 * opening creates a table, a log and the MANIFEST with consecutive numbers. It deletes the older
 * logs only after that edit.
 */
export function lacksOpeningFlush(
  { number, tables, isExact, hasFlush }: Manifest,
  { names, oldestLog }: { readonly names: readonly string[]; readonly oldestLog: number },
): boolean {
  if (!isExact || hasFlush || oldestLog !== number - 1) return false;
  return names.includes(tableName(number - 2)) && !tables.has(number - 2);
}
