/** Carries out mutation plans on a {@link ChunkStore}. Each plan is one atomic, durable write. */
import { assert, fail } from '../../core/errors.ts';
import type { DurableState, ReadOptions, SnapshotStorage } from '../contracts.ts';
import { clipBatch, lastIndexOf, sliceBatch, type EntryBatch } from '../entry-batch.ts';
import type { StoreEngine } from '../managed-instance.ts';
import type { MutationPlan } from '../mutation-plan.ts';
import { hasListing } from '../snapshots/snapshot-listing.ts';
import { preparedRecord, type SnapshotTrees } from '../snapshots/snapshot-tree.ts';
import { BatchJoiner, joinSmall } from './batch-joiner.ts';
import { chunkOf, cutChunks, parseChunk } from './chunk-cutting.ts';
import type { ChunkStore, StoredChunk, StoreWrite } from './chunk-store.ts';
import { encodeMeta, encodeRange, encodeSnapshot, type EngineState } from './engine-records.ts';
import { PieceJoiner } from './large-entries.ts';
import { isAppendAlone } from './numbered-chunks.ts';
import type { VoteFile } from './vote-file.ts';

/** How much is read from the database at a time. Four copies of it are in memory on the way. */
const groupBytes = 512 * 1024;
/** Beyond every index: removal "to the end". */
export const endOfIndexes = 2n ** 63n - 1n;

export interface ChunkEngineOptions {
  readonly store: ChunkStore;
  readonly trees: SnapshotTrees;
  /** Null if the store is open read-only. */
  readonly votes: VoteFile | null;
  /** The extra records of every write that contains pieces of large entries. */
  readonly piecesFormat: ReadonlyMap<string, Buffer>;
  /**
   * The records written instead, and with the snapshot, while that has unlisted or absent files.
   */
  readonly listingFormat?: ReadonlyMap<string, Buffer>;
  /** Whether appends leave the range out (numbered-chunks.ts). */
  readonly isNumbered?: boolean;
  readonly state: EngineState;
  /** For messages. */
  readonly instance: string;
  /** For messages: the database's directory. */
  readonly file: string;
  readonly close: () => Promise<void>;
}

/**
 * A read in progress. It is `overtaken` if a mutation has changed entries that it has yet to read.
 */
interface ReadCursor {
  next: bigint;
  readonly to: bigint;
  overtaken: boolean;
}

export class ChunkEngine implements StoreEngine {
  readonly snapshots: SnapshotStorage;
  readonly #options: ChunkEngineOptions;
  readonly #cursors = new Set<ReadCursor>();
  /** Its effects may be visible before the state shows them. */
  #committing: MutationPlan | null = null;
  #state: EngineState;

  constructor(options: ChunkEngineOptions) {
    this.#options = options;
    this.#state = options.state;
    this.snapshots = {
      latest: async () => this.#state.snapshot && options.trees.open(this.#state.snapshot),
      begin: (meta) => options.trees.begin(meta),
      found: async () => options.trees.found(),
    };
  }

  async commit(plan: MutationPlan): Promise<void> {
    const { store, trees, votes } = this.#options;
    const { firstIndex, lastIndex, meta } = plan.next;
    const snapshot = plan.snapshot ? preparedRecord(plan.snapshot) : this.#state.snapshot;
    const range = { first: firstIndex, last: lastIndex };
    const next: EngineState = { write: this.#state.write + 1, range, meta, snapshot };
    const write = await this.#writeOf(plan, next);
    if (write === null) return;
    for (const cursor of this.#cursors) cursor.overtaken ||= overtakes(plan, cursor);
    const replaced = this.#state.snapshot;
    this.#committing = plan;
    try {
      const changed = plan.meta !== undefined && votes?.differsFrom(next.meta) ? votes : null;
      const isAlone = isMetaAlone(write);
      if (isAlone) await changed?.save(next, this.#state.write);
      await store.write(await this.#withoutPieces(write, next));
      if (!isAlone) await changed?.save(next);
      this.#state = next;
    } finally {
      this.#committing = null;
    }
    if (replaced !== null && replaced.id !== snapshot?.id) await trees.retire(replaced.id);
  }

  async *read(
    from: bigint,
    to: bigint,
    { maxBytes }: Required<ReadOptions>,
  ): AsyncGenerator<EntryBatch> {
    const cursor: ReadCursor = { next: from, to, overtaken: false };
    cursor.overtaken = this.#committing !== null && overtakes(this.#committing, cursor);
    this.#cursors.add(cursor);
    const pieces = new PieceJoiner();
    const joined = new BatchJoiner(maxBytes);
    try {
      for await (const group of await this.#groups(cursor, maxBytes)) {
        // A live replica may have a row for each entry, so nothing is awaited per row.
        for (const stored of group) {
          const chunk = pieces.add(stored);
          if (chunk === null) continue;
          for (const batch of joined.add(this.#take(chunk, cursor))) yield batch;
        }
      }
      if (cursor.next <= cursor.to) throw this.#unreadable(cursor);
      yield* joined.rest();
    } finally {
      this.#cursors.delete(cursor);
    }
  }

  async close(): Promise<void> {
    const { votes, close } = this.#options;
    try {
      // Without it the next opening finds what it finds after a kill.
      await votes?.save(this.#state).catch(() => {});
    } finally {
      await close();
    }
  }

  async #groups(cursor: ReadCursor, maxBytes: number): Promise<AsyncIterable<StoredChunk[]>> {
    const { store } = this.#options;
    this.#requireRetained(cursor);
    const first = await store.chunkAt(cursor.next);
    if (first === null) throw this.#unreadable(cursor);
    return store.chunks({ first, to: cursor.to, maxBytes: Math.min(maxBytes, groupBytes) });
  }

  /** The chunk's part of what the cursor reads; moves the cursor past it. */
  #take(chunk: StoredChunk, cursor: ReadCursor): EntryBatch {
    const batch = parseChunk(chunk);
    const follows =
      batch !== null && batch.firstIndex <= cursor.next && lastIndexOf(batch) >= cursor.next;
    if (!follows || cursor.overtaken) throw this.#unreadable(cursor);
    const part = clipBatch(batch, { from: cursor.next, to: cursor.to });
    assert(part !== null, 'a chunk that holds the next entry has a part to read');
    cursor.next = lastIndexOf(part) + 1n;
    return part;
  }

  #requireRetained(cursor: ReadCursor): void {
    const { first, last } = this.#state.range;
    if (cursor.next < first || cursor.to > last) throw this.#overtakenBy(cursor);
  }

  #unreadable(cursor: ReadCursor): Error {
    if (cursor.overtaken) return this.#overtakenBy(cursor);
    const reason = `entry ${cursor.next} is missing or damaged`;
    return fail('data.corrupt', { file: this.#options.file, offset: 0, reason });
  }

  #overtakenBy(cursor: ReadCursor): Error {
    const { first, last } = this.#state.range;
    const { instance } = this.#options;
    return fail('log.out-of-range', { instance, index: cursor.next, first, last });
  }

  /**
   * Writes the pieces of large entries one by one, so that the database never holds a whole entry.
   * The remaining write makes them valid. If the plan removes anything, that may overlap their
   * keys, so everything is then one write.
   */
  async #withoutPieces(write: StoreWrite, next: EngineState): Promise<StoreWrite> {
    const { store } = this.#options;
    const pieces = write.chunks.filter(({ piece }) => piece > 0);
    if (pieces.length === 0) return write;
    const piecesFormat =
      this.#listingFormat(this.#state) ?? this.#listingFormat(next) ?? this.#options.piecesFormat;
    const records = new Map([...write.records, ...piecesFormat]);
    if (write.remove !== undefined) return { ...write, records };
    for (const piece of pieces) {
      await store.write({ chunks: [piece], records: piecesFormat, durable: true });
    }
    return { ...write, records, chunks: write.chunks.filter(({ piece }) => piece === 0) };
  }

  #listingFormat({ snapshot }: EngineState): ReadonlyMap<string, Buffer> | undefined {
    return hasListing(snapshot?.files ?? []) ? this.#options.listingFormat : undefined;
  }

  /** Null where the plan changes nothing. */
  async #writeOf(plan: MutationPlan, next: EngineState): Promise<StoreWrite | null> {
    const cut = await this.#cutOf(plan);
    const records = new Map<string, Uint8Array>();
    if (plan.meta) records.set('meta', encodeMeta(next.meta));
    if (plan.snapshot && next.snapshot) {
      records.set('snapshot', encodeSnapshot(next.snapshot));
      for (const [name, value] of this.#listingFormat(next) ?? []) records.set(name, value);
    }
    const chunks = [...cut.chunks, ...joinSmall(plan.append).flatMap(cutChunks)];
    const { first, last } = this.#state.range;
    const moved = next.range.first !== first || next.range.last !== last;
    if (!moved && !cut.remove && chunks.length === 0 && records.size === 0) return null;
    const write = { ...cut, chunks, records, durable: true };
    if (this.#options.isNumbered && isAppendAlone(write)) return { ...write, number: next.write };
    records.set('range', encodeRange(next));
    return write;
  }

  /** What a reset or truncation removes, and the chunk that a suffix truncation cuts through. */
  async #cutOf(plan: MutationPlan): Promise<Pick<StoreWrite, 'remove' | 'chunks'>> {
    const { resetTo, firstKept, lastKept } = plan;
    const { first, last } = this.#state.range;
    const everything = { remove: { from: 0n, to: endOfIndexes }, chunks: [] };
    if (resetTo !== undefined) return everything;
    if (firstKept !== undefined) {
      if (firstKept > last) return everything;
      const kept = await this.#chunkHolding(firstKept);
      return { remove: { from: 0n, to: kept.firstIndex - 1n }, chunks: [] };
    }
    if (lastKept === undefined) return { chunks: [] };
    if (lastKept < first) return everything;
    const kept = await this.#chunkHolding(lastKept);
    const cut = lastIndexOf(kept) > lastKept;
    const count = Number(lastKept - kept.firstIndex) + 1;
    return {
      remove: { from: lastKept + 1n, to: endOfIndexes },
      chunks: cut ? [chunkOf(sliceBatch(kept, 0, count))] : [],
    };
  }

  /** The whole chunk that holds `index`. */
  async #chunkHolding(index: bigint): Promise<EntryBatch> {
    const { store } = this.#options;
    const cursor: ReadCursor = { next: index, to: index, overtaken: false };
    const first = await store.chunkAt(index);
    if (first === null) throw this.#unreadable(cursor);
    const joiner = new PieceJoiner();
    for await (const [stored] of store.chunks({ first, to: first, maxBytes: 1 })) {
      const chunk = stored && joiner.add(stored);
      const batch = chunk && parseChunk(chunk);
      if (batch && lastIndexOf(batch) >= index) return batch;
    }
    throw this.#unreadable(cursor);
  }
}

/** Whether only metadata changes, apart from the range. */
function isMetaAlone({ remove, chunks, records }: StoreWrite): boolean {
  return remove === undefined && chunks.length === 0 && records.size === 2 && records.has('meta');
}

/**
 * Whether `plan` changes entries that the read has yet to return. It then ends with
 * `log.out-of-range`.
 */
function overtakes({ resetTo, firstKept, lastKept }: MutationPlan, cursor: ReadCursor): boolean {
  return (
    resetTo !== undefined ||
    (firstKept !== undefined && cursor.next < firstKept) ||
    (lastKept !== undefined && cursor.to > lastKept)
  );
}

export function durableState({ range, meta, snapshot }: EngineState): DurableState {
  return {
    firstIndex: range.first,
    lastIndex: range.last,
    meta,
    snapshot: snapshot?.meta ?? null,
  };
}
