/**
 * What an embedded database must do to become a storage family: keep chunks of the log by their
 * first index, and a few named records, and change them in one atomic write.
 *
 * A chunk is a run of canonical entries back to back, exactly as in {@link EntryBatch}: one
 * database row for many entries. A replica that appends one entry at a time has rows of one entry;
 * an import writes rows of some hundred, which spares the database most of its work. Chunks never
 * overlap, and have no gaps from the one that holds the first index to the last index. Only a large
 * entry is stored in several pieces (large-entries.ts).
 */

export interface StoredChunk {
  readonly firstIndex: bigint;
  /**
   * The piece's number: 0 for a chunk; from 1 on for the pieces of a large entry after its chunk.
   */
  readonly piece: number;
  readonly bytes: Buffer;
}

export interface NewChunk extends StoredChunk {
  /** The same bytes as packed by lz4.ts, if already available. */
  readonly packed?: Buffer;
}

/** One atomic change: removals first, then chunks and records. */
export interface StoreWrite {
  /** Removes the chunks and pieces whose first index is within `from..to`, inclusive. */
  readonly remove?: { readonly from: bigint; readonly to: bigint };
  /**
   * The chunks to add. Without `remove` their bytes are copied before `write` returns its promise.
   */
  readonly chunks: readonly NewChunk[];
  /** The records to set, by name. Null removes the record. */
  readonly records: ReadonlyMap<string, Uint8Array | null>;
  /** Whether it, and every write before it, must be durable when the promise resolves. */
  readonly durable: boolean;
  /**
   * The number of a durable append, which the store keeps in the append's chunks. It applies only
   * to a store with `lastChunk`.
   */
  readonly number?: number;
}

/**
 * The database below an engine family, which stores chunks of entries and named records. Every
 * method that finds damage throws `data.corrupt`. Reads may run during a write.
 */
export interface ChunkStore {
  /** Whether it stores {@link NewChunk.packed}. Either way, it returns the plain bytes. */
  readonly keepsPacked: boolean;
  /** All records, by name. They are few, and are read when an instance is opened. */
  records(): Promise<ReadonlyMap<string, Buffer>>;
  /**
   * Applies all of the write or, after a crash, none of it. A chunk or record replaces one with the
   * same key. An import calls it before the previous write has resolved; the order of calls counts.
   */
  write(write: StoreWrite): Promise<void>;
  /** Key of the chunk with the greatest first index that is at most `index`; null when none is. */
  chunkAt(index: bigint): Promise<bigint | null>;
  /**
   * The chunks whose first index is within `first..to`, each with its pieces after it, in order, in
   * groups of at most `maxBytes`, except for a single larger chunk. Nobody else holds the buffers.
   * Pieces that belong to no chunk may be among them.
   */
  chunks(range: { first: bigint; to: bigint; maxBytes: number }): AsyncIterable<StoredChunk[]>;
  /** The chunk with the greatest first index, and its {@link StoreWrite.number} if it has one. */
  readonly lastChunk?: () => Promise<(StoredChunk & { readonly number: number | null }) | null>;
  /** Moves what only its log holds into its main files, so that the next opening is quick. */
  readonly flush?: () => Promise<void>;
  /** Releases the files. Called once, also after a failure. Durability must not depend on it. */
  close(): Promise<void>;
}

export interface StoreOpenOptions {
  /** Directory for the database's own files; made durable before opening it with `create`. */
  readonly path: string;
  /**
   * - `create`: the directory is empty, and the store creates its files.
   * - `read-write`: no other writer is there. The store may repair what a crash has left.
   * - `read-only`: the store changes no data, and must open while another process writes.
   *
   * Only `create` may begin empty. In the other modes, missing files are `data.corrupt`.
   */
  readonly mode: 'read-only' | 'read-write' | 'create';
  /** Whether it is being filled by an import: large writes, durable only at checkpoints. */
  readonly bulk: boolean;
  /**
   * Rejects if a store has lost acknowledged writes. The family always makes this check after the
   * opening. A store may call it earlier with a read-only view, before a repair that deletes data.
   */
  readonly check?: (store: ChunkStore) => Promise<unknown>;
}
