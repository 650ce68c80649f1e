/**
 * In a numbered format, an append writes only chunks, and they carry the number of the write.
 * RocksDB sorts the `range` record before all chunks, so rewriting it with each append made every
 * new table overlap the whole log, which was then merged again and again.
 *
 * Every other write has the record, and so does an append with a large entry. A chunk that begins
 * after the recorded range is therefore a later append, and the last one says where the log ends.
 */
import { fail } from '../../core/errors.ts';
import { lastIndexOf } from '../entry-batch.ts';
import { parseChunk } from './chunk-cutting.ts';
import type { ChunkStore, StoreWrite } from './chunk-store.ts';
import type { StoredState } from './decode-records.ts';

export function isAppendAlone({ remove, chunks, records }: StoreWrite): boolean {
  return remove === undefined && records.size === 0 && chunks.every(({ piece }) => piece === 0);
}

/** The recorded state with the appends since. @throws `data.corrupt` */
export async function withAppends(
  recorded: StoredState,
  { store, file }: { readonly store: ChunkStore; readonly file: string },
): Promise<StoredState> {
  const chunk = await store.lastChunk?.();
  if (!chunk || chunk.firstIndex <= recorded.range.last) return recorded;
  const batch = parseChunk(chunk);
  if (batch === null || (chunk.number ?? 0) <= (recorded.write ?? 0)) {
    const reason = `its last chunk, at entry ${chunk.firstIndex}, is damaged or out of date`;
    throw fail('data.corrupt', { file, offset: 0, reason });
  }
  return {
    ...recorded,
    write: chunk.number,
    range: { ...recorded.range, last: lastIndexOf(batch) },
  };
}
