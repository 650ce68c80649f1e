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

/** What RocksDB must recover from one write-ahead log. */
export interface LoggedWrites {
  /** How many keys or ranges are set or deleted. */
  readonly changes: number;
  readonly lastSequence: number;
}

/** Follows the sequence numbers through the live logs. */
export class WriteSequence {
  hasWrites = false;
  hasGap = false;
  /** By the names of the logs that have writes, oldest first. */
  readonly logs: Map<string, LoggedWrites> = new Map();
  #next: number;
  #lastLogged = 0;

  constructor({ flushedSequence }: Manifest) {
    this.#next = flushedSequence + 1;
  }

  add(batch: Buffer, log = ''): void {
    if (batch.length <= batchHeaderBytes) return;
    const first = Number(batch.readBigUInt64LE());
    this.hasWrites = true;
    this.hasGap ||= first > this.#next;
    const count = batch.readUInt32LE(8);
    this.#next = Math.max(this.#next, first + count);
    // RocksDB may skip a batch that reuses the numbers of a failed one.
    if (first <= this.#lastLogged || count === 0) return;
    this.#lastLogged = first + count - 1;
    const changes = (this.logs.get(log)?.changes ?? 0) + count;
    this.logs.set(log, { changes, lastSequence: this.#lastLogged });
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
