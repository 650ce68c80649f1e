/**
 * Chunks and records in SQLite, which lives in a thread of its own (engine-worker.ts has the
 * tables).
 */
import { open, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';

import { buffersSpent } from '../../bulk/buffer-collection.ts';
import type {
  ChunkStore,
  NewChunk,
  StoredChunk,
  StoreOpenOptions,
  StoreWrite,
} from '../../engines/chunk-store.ts';
import { isBeginning } from '../../engines/large-entries.ts';
import { SyncBehind } from '../../files/background-sync.ts';
import { isErrno } from '../../files/durable-files.ts';
import { nodeFileLayer } from '../../files/node-file-layer.ts';
import { DatabaseThread } from './database-thread.ts';
import type { PackedChunks } from './engine-messages.ts';
import { requireIntactLog } from './write-ahead-log.ts';

/** Buffers that come back from writes are kept for the next ones, up to this size in bytes. */
const maxSpareBytes = 8 * 1024 * 1024;
const maxSpares = 2;

/** An import begins to sync after this many bytes, and keeps syncing while more are written. */
const syncBehindBytes = 16 * 1024 * 1024;

/** @throws `io.failed`, `data.corrupt` */
export async function openSqliteStore(options: StoreOpenOptions): Promise<ChunkStore> {
  const { path, mode, bulk } = options;
  const file = join(path, 'state.sqlite');
  if (mode !== 'create') await requireIntactLog(`${file}-wal`);
  const thread = new DatabaseThread(file);
  try {
    await thread.call('open', { file, mode, bulk });
    if (mode !== 'read-only') await makeDurable(path, file);
    return new SqliteStore(thread, bulk ? await open(file, 'r') : null);
  } catch (error) {
    await thread.leave({ except: null });
    throw error;
  }
}

/**
 * A writer may act on what it reads, so that must survive a power loss. A process that was killed
 * before its sync leaves commits in the log, which the next process reads. SQLite syncs them only
 * with its next commit, and ignores a failure to sync the name of a log or journal that it created.
 */
async function makeDurable(path: string, file: string): Promise<void> {
  const log = await open(`${file}-wal`, 'r').catch((error: unknown) => {
    if (isErrno(error, 'ENOENT')) return null;
    throw error;
  });
  try {
    await log?.sync();
  } finally {
    await log?.close();
  }
  await nodeFileLayer.syncDirectory(path);
}

class SqliteStore implements ChunkStore {
  readonly keepsPacked = false;
  readonly #thread: DatabaseThread;
  readonly #spares: ArrayBuffer[] = [];
  /**
   * A second handle of the database file. Closing it releases SQLite's locks on the file, so it is
   * closed after the database.
   */
  readonly #file: FileHandle | null;
  readonly #behind: SyncBehind | null;
  #closed: Promise<void> | null = null;

  constructor(thread: DatabaseThread, file: FileHandle | null) {
    this.#thread = thread;
    this.#file = file;
    this.#behind = file && new SyncBehind(() => file.datasync(), { everyBytes: syncBehindBytes });
  }

  async records(): Promise<ReadonlyMap<string, Buffer>> {
    const records = await this.#thread.call('records', null);
    return new Map(records.map(([name, value]) => [name, Buffer.from(value)]));
  }

  async write({ remove, chunks, records, durable }: StoreWrite): Promise<void> {
    const packed = this.#pack(chunks);
    if (durable && this.#behind?.running) await this.#behind.running;
    const argument = { remove: remove ?? null, chunks: packed, records: [...records], durable };
    const buffer = await this.#thread.call('write', argument, [packed.buffer]);
    this.#behind?.written(packed.sizes.reduce((sum, size) => sum + size, 0));
    const keeps = buffer.byteLength <= maxSpareBytes && this.#spares.length < maxSpares;
    if (keeps) this.#spares.push(buffer);
  }

  chunkAt(index: bigint): Promise<bigint | null> {
    return this.#thread.call('chunkAt', index);
  }

  /** The next group is read while the previous one is used. */
  async *chunks(range: {
    first: bigint;
    to: bigint;
    maxBytes: number;
  }): AsyncGenerator<StoredChunk[]> {
    const { to, maxBytes } = range;
    const ask = (first: bigint) => {
      const asked = this.#thread.call('chunks', { first, to, maxBytes });
      asked.catch(() => {});
      return asked;
    };
    for (let asked = ask(range.first); ;) {
      const group = unpack(await asked);
      const last = group.at(-1)?.firstIndex;
      if (last === undefined) return;
      if (last < to) asked = ask(last + 1n);
      for (const { bytes } of group) buffersSpent(bytes.length);
      yield group;
      const end = group.at(-1);
      if (end !== undefined && isBeginning(end)) yield* this.#pieces(last);
      if (last >= to) return;
    }
  }

  /** Reads all existing pieces of one large entry. */
  async *#pieces(first: bigint): AsyncGenerator<StoredChunk[]> {
    for (let piece = 1; ; piece += 1) {
      const found = unpack(await this.#thread.call('piece', { first, piece }));
      if (found.length === 0) return;
      for (const { bytes } of found) buffersSpent(bytes.length);
      yield found;
    }
  }

  async close(): Promise<void> {
    this.#closed ??= this.#closeNow();
    await this.#closed;
  }

  async #closeNow(): Promise<void> {
    try {
      await this.#thread.call('close', null);
    } finally {
      await this.#thread.leave({ except: this.#file?.fd ?? null });
      await this.#behind?.running?.catch(() => {});
      await this.#file?.close();
    }
  }

  #pack(chunks: readonly NewChunk[]): PackedChunks {
    const total = chunks.reduce((sum, { bytes }) => sum + bytes.length, 0);
    const buffer = this.#takeBuffer(total);
    const target = Buffer.from(buffer);
    let at = 0;
    for (const { bytes } of chunks) at += bytes.copy(target, at);
    return {
      firsts: BigInt64Array.from(chunks, ({ firstIndex }) => firstIndex),
      pieces: Uint32Array.from(chunks, ({ piece }) => piece),
      sizes: Uint32Array.from(chunks, ({ bytes }) => bytes.length),
      buffer,
    };
  }

  #takeBuffer(bytes: number): ArrayBuffer {
    const spare = this.#spares.pop();
    return spare !== undefined && spare.byteLength >= bytes ? spare : new ArrayBuffer(bytes);
  }
}

function unpack({ firsts, pieces, sizes, buffer }: PackedChunks): StoredChunk[] {
  let at = 0;
  return Array.from(firsts, (firstIndex, i) => {
    const bytes = Buffer.from(buffer, at, sizes[i]);
    at += bytes.length;
    return { firstIndex, piece: pieces[i] ?? 0, bytes };
  });
}
