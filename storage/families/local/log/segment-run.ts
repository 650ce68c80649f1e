/**
 * Buffers entries as records on their way to one segment, so that the caller may reuse its buffer.
 */
import { offsetAt, type EntryBatch } from '../../../entry-batch.ts';
import { writeRecordHeader } from '../format/record.ts';

/** braft's `raft_max_segment_size`: a segment above it is closed before the next record. */
export const defaultMaxSegmentBytes = 8 * 1024 * 1024;

/** Writes entries `[start, end)` of the batch, by position, to the beginning of `target`. */
export function copyRecords(
  batch: EntryBatch,
  { start, end }: { start: number; end: number },
  target: Uint8Array,
): void {
  const first = offsetAt(batch, start);
  batch.bytes.copy(target, 0, first, offsetAt(batch, end));
  for (let i = start; i < end; i += 1) {
    writeRecordHeader(target, (batch.offsets[i] as number) - first, batch.payloadCrc32c?.[i]);
  }
}

export interface TakeLimits {
  /**
   * Bytes that the segment may still get before it is closed. An entry is accepted while the
   * preceding ones total at most this (braft's rule), so at least one always is.
   */
  readonly room: number;
}

/** The largest buffer that is kept for the next run. Each of a thousand replicas has one. */
const keptBytes = 64 * 1024;

export class SegmentRun {
  /**
   * Not a Buffer, because views of payloads are taken from it, and a Buffer's cost 1.5 times as
   * much.
   */
  #buffer = new Uint8Array();
  #sizes: number[] = [];
  #bytes = 0;

  /**
   * Called between runs, when it is empty. A new buffer for each run would cost more than a small
   * run.
   */
  rest(): void {
    if (this.#buffer.length > keptBytes) this.#buffer = new Uint8Array();
  }

  get bytes(): number {
    return this.#bytes;
  }

  get count(): number {
    return this.#sizes.length;
  }

  /** Takes entries from position `i` on, at least one; returns the position of the next. */
  take(batch: EntryBatch, i: number, limits: TakeLimits): number {
    const start = offsetAt(batch, i);
    let end = i;
    let taken = 0;
    do {
      end += 1;
      const next = offsetAt(batch, end) - start;
      this.#sizes.push(next - taken);
      taken = next;
    } while (end < batch.count && taken <= limits.room);
    this.#append(batch, { i, end, bytes: taken });
    return end;
  }

  #append(batch: EntryBatch, part: { i: number; end: number; bytes: number }): void {
    this.#reserve(part.bytes);
    copyRecords(batch, { start: part.i, end: part.end }, this.#buffer.subarray(this.#bytes));
    this.#bytes += part.bytes;
  }

  #reserve(bytes: number): void {
    const needed = this.#bytes + bytes;
    if (needed <= this.#buffer.length) return;
    const larger = new Uint8Array(Math.max(needed, this.#buffer.length * 2));
    larger.set(this.#buffer.subarray(0, this.#bytes));
    this.#buffer = larger;
  }

  /** Adds bytes that follow the records but are not a record. */
  end(mark: Uint8Array): void {
    this.#reserve(mark.length);
    this.#buffer.set(mark, this.#bytes);
    this.#bytes += mark.length;
  }

  /**
   * The records' bytes, and the size of each; the run is empty then. The bytes stay as they are
   * until the next {@link take}.
   */
  drain(): { readonly bytes: Uint8Array; readonly sizes: readonly number[] } {
    const drained = { bytes: this.#buffer.subarray(0, this.#bytes), sizes: this.#sizes };
    this.#sizes = [];
    this.#bytes = 0;
    return drained;
  }
}
