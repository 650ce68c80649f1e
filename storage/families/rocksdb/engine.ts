/**
 * Chunks and records in RocksDB 6.17, by npm @salto-io/rocksdb (database.ts says why).
 *
 *     "R" <name>                          record
 *     "e" <first index, u64 big-endian>   chunk (chunk-value.ts)
 *     the same and <u32 big-endian>       piece of a large entry, after its chunk
 *
 * Records sort before chunks and are not written by imports or appends. Each new table file then
 * begins after the previous one, and RocksDB moves files down its levels instead of merging them.
 * integrations/cpp/src/rocksdb reads and writes the same rows.
 *
 * A write is one WriteBatch. Durable means `sync`, which also makes every earlier batch durable,
 * because they precede it in the same write-ahead log. A new log begins once 8 MiB are in memory.
 * RocksDB syncs what it writes there, but syncs the name only of an opening's first log. The other
 * logs' names are synced here.
 *
 * RocksDB checks its checksums for a single key, and when it merges tables, but not in a scan,
 * where the binding turns that off. In its logs, RocksDB drops everything after a wrong checksum.
 * So chunks have checksums of their own, and the logs are walked before RocksDB opens them
 * (opening.ts).
 */
import type RocksDb from '@salto-io/rocksdb';
import type { BatchOperation, IteratorOptions, RocksDbIterator, Row } from '@salto-io/rocksdb';

import { fail, hasCode, messageOf } from '../../../core/errors.ts';
import { buffersSpent } from '../../bulk/buffer-collection.ts';
import { prefetch } from '../../bulk/prefetch.ts';
import { parseChunk } from '../../engines/chunk-cutting.ts';
import type {
  ChunkStore,
  StoredChunk,
  StoreOpenOptions,
  StoreWrite,
} from '../../engines/chunk-store.ts';
import { recordNames } from '../../engines/engine-records.ts';
import { lastIndexOf } from '../../entry-batch.ts';
import { nodeFileLayer } from '../../files/node-file-layer.ts';
import {
  BulkValues,
  contentOf,
  numberedValue,
  numberOf,
  plainValue,
  type ChunkValue,
} from './chunk-value.ts';
import { closeDatabase, hungClose, storeError } from './database.ts';
import { releaseFailedIterator } from './failed-scans.ts';
import { closeInTime } from './hung-closes.ts';
import { openChecked } from './opening.ts';
import { SpaceReclaimer } from './reclaim-space.ts';
import { syncLogs } from './write-ahead-log.ts';

const chunkTag = 'e'.charCodeAt(0);
const recordTag = 'R'.charCodeAt(0);

/**
 * A property that changes whenever a new log has begun, and a few times besides. Reading it takes
 * half a microsecond.
 */
const versionProperty = 'rocksdb.current-super-version-number';

const chunkKeyBytes = 9;
const beyondIndexes = 2n ** 63n;

function chunkKey(index: bigint, piece = 0): Buffer {
  const key = Buffer.alloc(piece === 0 ? chunkKeyBytes : chunkKeyBytes + 4);
  key.writeUInt8(chunkTag, 0);
  key.writeBigUInt64BE(index, 1);
  if (piece > 0) key.writeUInt32BE(piece, chunkKeyBytes);
  return key;
}

/** The key range of the chunks whose first index is from `from` to `to`, with their pieces. */
function chunkRange(from: bigint, to: bigint) {
  return { gte: chunkKey(from), lte: chunkKey(to, 2 ** 32 - 1) };
}

function recordKey(name: string): Buffer {
  return Buffer.concat([Buffer.from([recordTag]), Buffer.from(name)]);
}

const recordRange = { gte: Buffer.from([recordTag]), lte: Buffer.from([recordTag + 1]) };

/** @throws `io.failed`, `data.corrupt` */
export async function openRocksDbStore(options: StoreOpenOptions): Promise<ChunkStore> {
  const { db, release } = await openChecked(options, () => checkAsReader(options));
  return new RocksDbStore(db, { path: options.path, release });
}

/**
 * Refuses a database that has lost writes, before a writer deletes the table that may hold them.
 * Other failures are left to the writer, because only a reader needs a temporary directory.
 */
async function checkAsReader({ check, ...options }: StoreOpenOptions): Promise<void> {
  if (check === undefined) return;
  let reader: ChunkStore | undefined;
  try {
    reader = await openRocksDbStore({ ...options, mode: 'read-only' });
    await check(reader);
  } catch (error) {
    if (hasCode(error, 'data.corrupt')) throw error;
  } finally {
    await reader?.close();
  }
}

class RocksDbStore implements ChunkStore {
  readonly keepsPacked = true;
  readonly #db: RocksDb;
  readonly #path: string;
  readonly #release: () => Promise<void>;
  /** The last write of an import: the next write is committed after it, so that keys ascend. */
  #bulk: Promise<void> = Promise.resolve();
  /** The {@link versionProperty} at which the names in the database's directory were durable. */
  #namedVersion = '';
  readonly #space: SpaceReclaimer;
  readonly #values = new BulkValues();
  #closed: Promise<void> | null = null;
  #foundFull = false;
  /**
   * Closing the database ends all iterators, and the package hangs if an iterator is ended twice.
   */
  #hasEndedIterators = false;

  constructor(db: RocksDb, { path, release }: { path: string; release: () => Promise<void> }) {
    this.#release = release;
    this.#db = db;
    this.#space = new SpaceReclaimer(db);
    this.#path = path;
  }

  async records(): Promise<ReadonlyMap<string, Buffer>> {
    const records = new Map<string, Buffer>();
    for (const name of recordNames) {
      const value = await this.#get(recordKey(name));
      if (value !== null) records.set(name, value);
    }
    return records;
  }

  /** Unlike a scan, this checks RocksDB's checksums, so it never returns a stale value. */
  #get(key: Buffer): Promise<Buffer | null> {
    return new Promise((resolve, reject) => {
      this.#db.get(key, { asBuffer: true }, (error, value) => {
        if (!error) resolve(value);
        else if (error.message.startsWith('NotFound')) resolve(null);
        else reject(storeError(error, 'read', this.#path));
      });
    });
  }

  async write(write: StoreWrite): Promise<void> {
    const entriesOnly = write.remove === undefined && write.records.size === 0;
    if (write.durable || !entriesOnly) return this.#writeWhole(write);
    const { made, release } = this.#values.of(write.chunks);
    // Nothing of this write counts before the next durable write.
    this.#bulk = Promise.allSettled([made, this.#bulk]).then(async () => {
      const committed = this.#commit((await made).map(putOf), { sync: false });
      release();
      return committed;
    });
    return this.#bulk;
  }

  async #writeWhole(write: StoreWrite): Promise<void> {
    const given = operationsOf(write);
    await Promise.allSettled([this.#bulk]);
    const operations: BatchOperation[] = [];
    if (write.chunks.length === 0 && write.records.size === 0) {
      operations.push(...(await this.#lastAgain()));
    }
    if (write.remove !== undefined) operations.push(...(await this.#removals(write.remove)));
    operations.push(...given);
    await this.#commit(operations, { sync: write.durable });
    if (write.durable) await this.#nameLog();
    if (write.remove?.from !== 0n || write.remove.to < 0n) return;
    const { to } = write.remove;
    this.#space.request({ removed: chunkRange(0n, to), kept: chunkRange(to + 1n, beyondIndexes) });
  }

  async flush(): Promise<void> {
    const last = await this.chunkAt(beyondIndexes);
    if (last !== null) await this.#space.flush(chunkRange(last, beyondIndexes));
  }

  /**
   * Reads the last chunk. A scan could miss a damaged row, so lookups confirm the chunk, and
   * confirm that no chunk follows.
   */
  async lastChunk() {
    const first = await this.chunkAt(beyondIndexes);
    if (first === null) return null;
    const value = (await this.#get(chunkKey(first))) ?? Buffer.of();
    const chunk = this.#chunkOf([chunkKey(first), value]);
    const batch = parseChunk(chunk);
    await this.#get(chunkKey((batch === null ? first : lastIndexOf(batch)) + 1n));
    return { ...chunk, number: numberOf(value) };
  }

  /**
   * Makes a new log's name durable. This runs after a sync, which counts only if a later opening
   * can find the synced log.
   */
  async #nameLog(): Promise<void> {
    const version = this.#db.getProperty(versionProperty);
    if (version === this.#namedVersion) return;
    await nodeFileLayer.syncDirectory(this.#path);
    this.#namedVersion = version;
  }

  /**
   * Returns a write that changes nothing, because an empty batch is not synced. It puts the last
   * chunk again, or else the format record.
   */
  async #lastAgain(): Promise<BatchOperation[]> {
    const lastChunk = { ...chunkRange(0n, beyondIndexes), reverse: true, limit: 1 };
    for (const range of [lastChunk, recordRange]) {
      const found: BatchOperation[] = [];
      for await (const [key, value] of this.#scan(range)) found.push({ type: 'put', key, value });
      if (found.length > 0) return found;
    }
    return [];
  }

  /**
   * Writes one batch. The batch's bytes are copied at once, and freed with the write. A chained
   * batch would wait for V8.
   */
  async #commit(operations: readonly BatchOperation[], options: { sync: boolean }): Promise<void> {
    const error = await new Promise<Error | null | undefined>((resolve) => {
      this.#db.batch(operations, options, resolve);
    });
    if (!error) return;
    this.#foundFull ||= error.message.includes('No space');
    // If this sync fails too, the next opening may refuse the log after a power loss.
    await syncLogs(this.#path).catch(() => {});
    throw storeError(error, 'write', this.#path);
  }

  /**
   * If the seek of a reverse scan fails, the package drops the error, and finds no row
   * (`GetIterator` in binding.cc). So a forward scan confirms that there is none.
   */
  async chunkAt(index: bigint): Promise<bigint | null> {
    const range = { gte: chunkKey(0n), lte: chunkKey(index) };
    const found = await this.#firstChunk({ ...range, reverse: true });
    if (found !== null || (await this.#firstChunk(range)) === null) return found;
    // The same seek reports lasting damage in this direction.
    await this.#firstChunk({ gte: range.lte });
    const again = await this.#firstChunk({ ...range, reverse: true });
    if (again !== null || (await this.#firstChunk(range)) === null) return again;
    throw storeError(new Error(`the search for entry ${index} has failed`), 'read', this.#path);
  }

  async #firstChunk(range: IteratorOptions): Promise<bigint | null> {
    for await (const [key] of this.#scan({ ...range, values: false })) {
      // Pieces that a crash has left may be within a chunk.
      if (key.length === chunkKeyBytes) return key.readBigUInt64BE(1);
    }
    return null;
  }

  async *chunks(range: {
    first: bigint;
    to: bigint;
    maxBytes: number;
  }): AsyncGenerator<StoredChunk[]> {
    const { first, to, maxBytes } = range;
    const options = { ...chunkRange(first, to), highWaterMark: maxBytes, fillCache: false };
    for await (const page of prefetch(this.#pages(options))) yield* this.#groupsOf(page, maxBytes);
  }

  /** After decompression, a page may be much larger than the requested size. */
  *#groupsOf(page: readonly Row[], maxBytes: number): Generator<StoredChunk[]> {
    let group: StoredChunk[] = [];
    let groupBytes = 0;
    try {
      for (const row of page) {
        const chunk = this.#chunkOf(row);
        if (group.length > 0 && groupBytes + chunk.bytes.length > maxBytes) {
          yield group;
          [group, groupBytes] = [[], 0];
        }
        group.push(chunk);
        groupBytes += chunk.bytes.length;
      }
    } catch (error) {
      // The rows before a damaged row can still be read.
      yield group;
      throw error;
    }
    yield group;
  }

  #chunkOf([key, value]: Row): StoredChunk {
    buffersSpent(value.length);
    const piece = key.length === chunkKeyBytes ? 0 : key.readUInt32BE(chunkKeyBytes);
    return { firstIndex: key.readBigUInt64BE(1), piece, bytes: this.#contentOf(value) };
  }

  #contentOf(value: Buffer): Buffer {
    try {
      return contentOf(value);
    } catch (cause) {
      const text = messageOf(cause);
      const reason = `a chunk cannot be read: ${text}`;
      throw fail('data.corrupt', { file: this.#path, offset: 0, reason }, { cause });
    }
  }

  close(): Promise<void> {
    this.#closed ??= this.#closeNow();
    return this.#closed;
  }

  async #closeNow(): Promise<void> {
    try {
      if (await closeInTime(() => this.#closeDatabase(), { foundFull: this.#foundFull })) return;
      throw hungClose(this.#path);
    } finally {
      await this.#release();
    }
  }

  async #closeDatabase(): Promise<void> {
    await this.#space.stop();
    this.#hasEndedIterators = true;
    await closeDatabase(this.#db, this.#path);
  }

  /**
   * Returns a deletion for each key that is present, so that the batch is no larger than what it
   * removes.
   */
  async #removals(remove: { from: bigint; to: bigint }): Promise<BatchOperation[]> {
    if (remove.from > remove.to) return [];
    const range = { ...chunkRange(remove.from, remove.to), values: false };
    const found: BatchOperation[] = [];
    for await (const [key] of this.#scan(range)) found.push({ type: 'del', key });
    return found;
  }

  async *#scan(options: IteratorOptions): AsyncGenerator<Row> {
    for await (const page of this.#pages(options)) yield* page;
  }

  /** Ends the native iterator whatever happens, because the database cannot close until then. */
  async *#pages(options: IteratorOptions): AsyncGenerator<Row[]> {
    const iterator = this.#db.iterator(options);
    let canEnd = true;
    try {
      for (;;) {
        const found = await this.#next(iterator);
        if (found === null) return;
        yield found;
      }
    } catch (error) {
      canEnd = releaseFailedIterator(iterator);
      throw error;
    } finally {
      if (canEnd && !this.#hasEndedIterators)
        await new Promise<void>((resolve) => iterator.end(() => resolve()));
    }
  }

  #next(iterator: RocksDbIterator): Promise<Row[] | null> {
    return new Promise((resolve, reject) => {
      iterator.nextPage((error, page) => {
        if (error) reject(storeError(error, 'read', this.#path));
        else resolve(page ?? null);
      });
    });
  }
}

function putOf({ firstIndex, piece, value }: ChunkValue): BatchOperation {
  return { type: 'put', key: chunkKey(firstIndex, piece), value };
}

function operationsOf({ chunks, records, number }: StoreWrite) {
  const operations = chunks.map((chunk) =>
    putOf(number === undefined ? plainValue(chunk) : numberedValue(chunk, number)),
  );
  for (const [name, value] of records) {
    const key = recordKey(name);
    operations.push(value === null ? { type: 'del', key } : { type: 'put', key, value });
  }
  return operations;
}
