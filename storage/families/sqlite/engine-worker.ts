/**
 * The database's own thread, because SQLite calls block. Uses libsql 0.5.29, which has
 * better-sqlite3's API.
 *
 *     chunk(first INTEGER PRIMARY KEY, crc INTEGER, entries BLOB)    crc: CRC-32 of the entries
 *     piece(first INTEGER, number INTEGER, crc INTEGER, bytes BLOB)  once there was a large entry
 *     record(name TEXT PRIMARY KEY, value BLOB)
 *
 * An instance is in WAL mode with synchronous=FULL: a commit is durable. An import instead uses a
 * rollback journal and one transaction from checkpoint to checkpoint: pages that are new to the
 * file need no journal, so that every byte is written once.
 *
 * The WAL-reset bug of this SQLite (3.45.1) needs a second connection that writes or checkpoints.
 * There is none, because a writer holds the instance's exclusive lock and has one connection.
 */
import { statSync, type BigIntStats } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { parentPort } from 'node:worker_threads';

import type Database from 'libsql';

import { assert, InvariantError, messageOf } from '../../../core/errors.ts';
import { buffersSpent, collectEverything } from '../../bulk/buffer-collection.ts';
import { crc32 } from '../../bulk/native-packages.ts';
import { connect } from '../../engines/sqlite-connection.ts';
import { descriptorsOf } from '../../os/open-descriptors.ts';
import type { Calls, DatabaseOptions, PackedChunks, Reply, Request } from './engine-messages.ts';

/**
 * Importing is bound by pages, each a write of its own. 8 KiB pages take a third longer, and 64 KiB
 * pages use more memory.
 */
const pageBytes = 16384;
/**
 * The page cache, in KiB (a negative value in SQLite's pragma). Import and reading both touch each
 * page once. An 8 MiB cache triples an import's resident memory, and is no faster.
 */
const cacheKib = 2048;
/** How many rows are checked for their size before they are read. */
const maxGroupRows = 256;

class DatabaseError extends Error {
  readonly corrupt: boolean;

  constructor(message: string, corrupt: boolean) {
    super(message);
    this.corrupt = corrupt;
  }
}

/** SQLite's URI form of a path: `?`, `#` and `%` have a meaning there. */
function fileUri(path: string, mode: string): string {
  return `file:${path.replace(/[%?#]/g, encodeURIComponent)}?mode=${mode}`;
}

/**
 * Reading a database must need no new file beside it, and thus no writable directory. The
 * instance's own lock keeps writers away. Without SQLite's locks the index of its write-ahead log
 * is kept in memory; without such a log nothing can change. See "WAL-mode without shared memory",
 * "VFSes" and "immutable" in SQLite's documentation.
 */
function readOnlyMode(file: string): string {
  const holds = (name: string) => (statSync(name, { throwIfNoEntry: false })?.size ?? 0) > 0;
  // A writer must roll this journal back first. Until then SQLite refuses to read.
  if (holds(`${file}-journal`)) return 'ro';
  return holds(`${file}-wal`) ? 'ro&vfs=unix-none' : 'ro&immutable=1';
}

function openDatabase(options: DatabaseOptions): OpenDatabase {
  const { file, mode } = options;
  const how = { 'read-only': readOnlyMode(file), 'read-write': 'rw', create: 'rwc' }[mode];
  return connect(fileUri(file, how), (db) => {
    setUp(db, options);
    return new OpenDatabase(db);
  });
}

function setUp(db: Database.Database, { mode, bulk }: DatabaseOptions): void {
  // Before any statement that reads the file, because that would look for the shared index.
  if (mode === 'read-only') db.exec('PRAGMA locking_mode=EXCLUSIVE');
  db.exec(`PRAGMA cache_size=-${cacheKib}`);
  if (mode === 'read-only') return;
  if (mode === 'create') db.exec(`PRAGMA page_size=${pageBytes}`);
  db.exec('PRAGMA synchronous=FULL');
  const wanted = bulk ? 'truncate' : 'wal';
  const [journal] = db.prepare(`PRAGMA journal_mode=${wanted}`).raw().all() as string[][];
  if (journal?.[0] !== wanted) {
    throw new DatabaseError(`its journal mode is ${journal?.[0]} instead of ${wanted}`, false);
  }
  if (mode === 'create') {
    db.exec(`
      CREATE TABLE chunk(first INTEGER PRIMARY KEY, crc INTEGER NOT NULL, entries BLOB NOT NULL);
      CREATE TABLE record(name TEXT PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;
    `);
  }
}

class OpenDatabase {
  readonly #db: Database.Database;
  readonly #statements = new Map<string, Database.Statement>();
  #groupRows = 8;
  #hasPieces: boolean;

  constructor(db: Database.Database) {
    this.#db = db;
    const sql = `SELECT name FROM sqlite_schema WHERE type = 'table' AND name = 'piece'`;
    this.#hasPieces = this.#prepare(sql).all().length > 0;
  }

  records(): Calls['records']['result'] {
    const rows = this.#prepare('SELECT name, value FROM record').all() as [string, Buffer][];
    for (const [name, value] of rows) requireBytes(value, `record "${name}"`);
    return rows;
  }

  /** Within the transaction of an import, where one is open; a durable write ends it. */
  write({ remove, chunks, records, durable }: Calls['write']['argument']): ArrayBuffer {
    if (!this.#db.inTransaction) this.#db.exec('BEGIN IMMEDIATE');
    try {
      if (remove !== null) {
        for (const table of this.#hasPieces ? ['chunk', 'piece'] : ['chunk']) {
          const sql = `DELETE FROM ${table} WHERE first BETWEEN ? AND ?`;
          this.#prepare(sql).run(remove.from, remove.to);
        }
      }
      this.#putChunks(chunks);
      for (const [name, value] of records) this.#putRecord(name, value);
      if (durable) this.#db.exec('COMMIT');
    } catch (error) {
      if (this.#db.inTransaction) this.#db.exec('ROLLBACK');
      throw error;
    }
    buffersSpent(chunks.buffer.byteLength);
    return chunks.buffer;
  }

  #putChunks({ firsts, pieces, sizes, buffer }: PackedChunks): void {
    const put = this.#prepare('INSERT OR REPLACE INTO chunk(first, crc, entries) VALUES (?, ?, ?)');
    let at = 0;
    for (const [i, first] of firsts.entries()) {
      const entries = Buffer.from(buffer, at, sizes[i]);
      const piece = pieces[i] ?? 0;
      if (piece === 0) put.run(first, crc32(entries), entries);
      else this.#putPiece({ first, piece }, entries);
      at += entries.length;
    }
  }

  #putPiece({ first, piece }: Calls['piece']['argument'], bytes: Buffer): void {
    if (!this.#hasPieces) {
      this.#db.exec(`
        CREATE TABLE IF NOT EXISTS piece(
          first INTEGER, number INTEGER, crc INTEGER NOT NULL, bytes BLOB NOT NULL,
          PRIMARY KEY (first, number));
      `);
      this.#hasPieces = true;
    }
    this.#prepare(
      'INSERT OR REPLACE INTO piece(first, number, crc, bytes) VALUES (?, ?, ?, ?)',
    ).run(first, piece, crc32(bytes), bytes);
  }

  piece({ first, piece }: Calls['piece']['argument']): PackedChunks {
    if (!this.#hasPieces) return packRows([]);
    const sql = 'SELECT first, crc, bytes FROM piece WHERE first = ? AND number = ?';
    return packRows(this.#prepare(sql).all(first, piece) as ChunkRow[], piece);
  }

  #putRecord(name: string, value: Uint8Array | null): void {
    if (value === null) this.#prepare('DELETE FROM record WHERE name = ?').run(name);
    else {
      const put = this.#prepare('INSERT OR REPLACE INTO record(name, value) VALUES (?, ?)');
      put.run(name, Buffer.from(value.buffer, value.byteOffset, value.byteLength));
    }
  }

  chunkAt(index: bigint): bigint | null {
    const sql = 'SELECT first FROM chunk WHERE first <= ? ORDER BY first DESC LIMIT 1';
    const [row] = this.#prepare(sql).all(index) as [bigint][];
    return row?.[0] ?? null;
  }

  chunks(range: Calls['chunks']['argument']): PackedChunks {
    const sql =
      'SELECT first, crc, entries FROM chunk WHERE first BETWEEN ? AND ? ORDER BY first LIMIT ?';
    const rows = this.#prepare(sql).all(range.first, range.to, this.#rowsWithin(range));
    return packRows(rows as ChunkRow[]);
  }

  /**
   * How many rows fit, at least one: sizes first, so that memory stays bounded. They come as one
   * value, because the binding takes longer for a row than SQLite does.
   */
  #rowsWithin({ first, to, maxBytes }: Calls['chunks']['argument']): number {
    const sql = `SELECT json_group_array(size ORDER BY first) FROM (
      SELECT first, length(entries) AS size FROM chunk
      WHERE first BETWEEN ? AND ? ORDER BY first LIMIT ?)`;
    const [[list]] = this.#prepare(sql).all(first, to, this.#groupRows) as [[string]];
    const sizes = JSON.parse(list) as number[];
    let bytes = 0;
    let fitting = sizes.findIndex((size) => (bytes += size) > maxBytes);
    if (fitting < 0) fitting = sizes.length;
    // Rows may hold one entry or a hundred, so check twice as many as fitted last.
    this.#groupRows = Math.min(maxGroupRows, Math.max(8, fitting * 2));
    return Math.max(fitting, 1);
  }

  close(): void {
    this.#statements.clear();
    try {
      if (this.#db.inTransaction) this.#db.exec('ROLLBACK');
    } finally {
      this.#db.close();
    }
  }

  /** Prepared once; rows as arrays, integers as bigint. */
  #prepare(sql: string): Database.Statement {
    let statement = this.#statements.get(sql);
    if (statement === undefined) {
      statement = this.#db.prepare(sql);
      if (sql.startsWith('SELECT')) statement.raw(true).safeIntegers(true);
      this.#statements.set(sql, statement);
    }
    return statement;
  }
}

type ChunkRow = [first: bigint, crc: bigint, entries: Buffer];

/** A damaged page can give a row other types than its columns have. */
function requireBytes(value: unknown, what: string): void {
  if (!Buffer.isBuffer(value)) throw new DatabaseError(`its ${what} has no bytes`, true);
}

function packRows(rows: readonly ChunkRow[], piece = 0): PackedChunks {
  for (const [first, , entries] of rows) requireBytes(entries, `chunk at entry ${first}`);
  const total = rows.reduce((sum, [, , entries]) => sum + entries.length, 0);
  const packed = Buffer.allocUnsafeSlow(total);
  buffersSpent(2 * total);
  const firsts = new BigInt64Array(rows.length);
  const sizes = new Uint32Array(rows.length);
  let at = 0;
  for (const [i, [first, crc, entries]] of rows.entries()) {
    if (BigInt(crc32(entries)) !== crc) {
      throw new DatabaseError(`the checksum of the chunk at entry ${first} is wrong`, true);
    }
    packed.set(entries, at);
    firsts[i] = first;
    sizes[i] = entries.length;
    at += entries.length;
  }
  const { buffer } = packed;
  assert(buffer instanceof ArrayBuffer, 'a packed buffer is not shared');
  return { firsts, pieces: new Uint32Array(rows.length).fill(piece), sizes, buffer };
}

function isCorruption(error: unknown): boolean {
  if (error instanceof DatabaseError) return error.corrupt;
  return /^SQLITE_(CORRUPT|NOTADB)/.test(codeOf(error));
}

/** SQLite's own, such as SQLITE_IOERR_FSYNC; empty where there is none. */
function codeOf(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : '';
}

/** The open database. A thread serves one database after another. */
let opened: OpenDatabase | null = null;

/** Identifies the last database's file, even if opening it failed. It may be renamed while open. */
let lastFile: BigIntStats | undefined;

function openOne(options: DatabaseOptions): null {
  assert(opened === null, 'a thread has one database open at a time');
  lastFile = undefined;
  try {
    opened = openDatabase(options);
  } finally {
    lastFile = statSync(options.file, { bigint: true, throwIfNoEntry: false });
  }
  return null;
}

/** libsql closes a database only when the last of its statements is collected. */
async function forget({ except }: Calls['forget']['argument']): Promise<boolean> {
  closeOne();
  collectEverything();
  // Node frees what native code holds in the next turn of the event loop.
  await setImmediate();
  return lastFile !== undefined && descriptorsOf(lastFile).every((one) => one === except);
}

function closeOne(): null {
  const database = opened;
  opened = null;
  database?.close();
  return null;
}

function answer(request: Exclude<Request, { name: 'forget' }>): Reply {
  const { id, name, argument } = request;
  if (name === 'open') return { id, result: openOne(argument) };
  if (name === 'close') return { id, result: closeOne() };
  assert(opened !== null, 'a database is open');
  switch (name) {
    case 'records':
      return { id, result: opened.records() };
    case 'write':
      return { id, result: opened.write(argument) };
    case 'chunkAt':
      return { id, result: opened.chunkAt(argument) };
    case 'chunks':
      return { id, result: opened.chunks(argument) };
    case 'piece':
      return { id, result: opened.piece(argument) };
    default:
      throw new InvariantError(`no call has the name "${String(name)}"`);
  }
}

function transferred(reply: Reply): ArrayBuffer[] {
  if (!('result' in reply) || reply.result === null) return [];
  if (reply.result instanceof ArrayBuffer) return [reply.result];
  return typeof reply.result === 'object' && 'buffer' in reply.result ? [reply.result.buffer] : [];
}

function failureOf(id: number, error: unknown): Reply {
  const text = messageOf(error);
  // "disk I/O error" alone does not say whether a write failed or a sync.
  const message = codeOf(error) === '' ? text : `${text} (${codeOf(error)})`;
  return { id, failure: { message, corrupt: isCorruption(error) } };
}

function serve(): void {
  const port = parentPort;
  assert(port !== null, 'this module runs in a worker thread');
  port.on('message', (request: Request) => {
    const { id } = request;
    const failed = (error: unknown) => port.postMessage(failureOf(id, error));
    if (request.name === 'forget') {
      forget(request.argument).then((result) => port.postMessage({ id, result }), failed);
      return;
    }
    try {
      const reply = answer(request);
      port.postMessage(reply, transferred(reply));
    } catch (error) {
      failed(error);
    }
  });
}

serve();
