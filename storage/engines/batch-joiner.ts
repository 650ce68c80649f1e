/**
 * Joins small batches that follow each other. A database spends as much on a row of one entry as on
 * some kilobytes of a large one, and so does a reader on a batch.
 */
import { batchBytes, splitBatch, type EntryBatch } from '../entry-batch.ts';
import { joinBatches } from './chunk-cutting.ts';

/** Batches are joined up to this many bytes; larger ones are passed on without a copy. */
const joinBytes = 64 * 1024;

export class BatchJoiner {
  readonly #maxBytes: number;
  #held: EntryBatch[] = [];
  #bytes = 0;

  /** @param maxBytes the size limit of an output batch, except for a single larger entry */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** The batches that are complete with this one. */
  add(batch: EntryBatch): EntryBatch[] {
    const bytes = batchBytes(batch);
    const most = Math.min(joinBytes, this.#maxBytes);
    if (bytes >= most) return [...this.rest(), ...splitBatch(batch, this.#maxBytes)];
    const complete = this.#bytes + bytes > most ? this.rest() : [];
    this.#held.push(batch);
    this.#bytes += bytes;
    return complete;
  }

  /** The remaining entries, as one batch or none. */
  rest(): EntryBatch[] {
    const held = this.#held;
    this.#held = [];
    this.#bytes = 0;
    return held.length === 0 ? [] : [joinBatches(held)];
  }
}

/** The same entries in fewer batches, such as the appends of a group commit. */
export function joinSmall(batches: readonly EntryBatch[]): readonly EntryBatch[] {
  if (batches.length < 2) return batches;
  const joiner = new BatchJoiner(Infinity);
  return [...batches.flatMap((batch) => joiner.add(batch)), ...joiner.rest()];
}
