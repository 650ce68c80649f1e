/**
 * The terms of the entries that this process has appended. The watermark is what exposes replaced
 * files, so it takes a term from them only if it is not known here.
 */
import { termAt, type EntryBatch } from '../../entry-batch.ts';

/** A truncation removes only uncommitted entries, which span few terms. */
const mostTerms = 64;

export class AppendedTerms {
  /** The first index of each term, ascending. The last term reaches to the end of the log. */
  #starts: { readonly index: bigint; readonly term: bigint }[] = [];

  /** The batch is the new end of the log, and replaces everything from its first index on. */
  note(batch: EntryBatch): void {
    const first = batch.firstIndex;
    while ((this.#starts.at(-1)?.index ?? -1n) >= first) this.#starts.pop();
    for (let i = 0; i < batch.count; i += 1) {
      const term = termAt(batch, i);
      if (term !== this.#starts.at(-1)?.term) this.#starts.push({ index: first + BigInt(i), term });
    }
    if (this.#starts.length > mostTerms) this.#starts = this.#starts.slice(-mostTerms);
  }

  /** @param index of an entry in the log. Null if it is older than those that are remembered. */
  of(index: bigint): bigint | null {
    return this.#starts.findLast((start) => start.index <= index)?.term ?? null;
  }
}
