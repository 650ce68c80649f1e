/**
 * The embedded database, `<controlDir>/control.db`: SQLite in WAL mode with
 * synchronous=FULL, so that a commit is durable. Several processes may have it open. A change waits
 * for another process's change, up to {@link busyMs}. Checkpoints are in log-checkpoints.ts.
 *
 * Runs in the store's thread (store-thread.ts), where a call may block. Uses libsql 0.5.29, which
 * has better-sqlite3's API.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';

import type Database from 'libsql';

import { assert, fail } from '../../core/errors.ts';
import { connect } from '../../storage/engines/sqlite-connection.ts';
import { isErrno } from '../../storage/files/durable-files.ts';
import { LogCheckpoints } from './log-checkpoints.ts';
import type { Row, Value, VersionedDatabase } from './store-database.ts';
import { prepareStoreFiles, syncPath } from './store-files.ts';
import {
  currentVersion,
  newerSchema,
  repeatable,
  sqliteMigrations,
  tableKeys,
  tableStatements,
} from './store-schema.ts';

export type { Row, Value };

/**
 * How long a change waits for another process. A change takes a millisecond, or a few more on a
 * slow disk.
 */
const busyMs = 10_000;

/** The `user_version` of a store that has moved. Every release refuses it. */
const movedVersion = 1_000_000;

/** One open database; calls block. */
export class ControlTables implements VersionedDatabase {
  readonly isShared = false;
  readonly file: string;
  readonly #db: Database.Database;
  readonly #checkpoints: LogCheckpoints;
  readonly #statements = new Map<string, Database.Statement>();

  /**
   * Creates the directory and the database if they are missing. It converts no database.
   * @throws `store.unusable`
   */
  static open(controlDir: string): ControlTables {
    const file = join(controlDir, 'control.db');
    try {
      prepareStoreFiles(file);
      return connect(file, (db) => new ControlTables(file, db));
    } catch (error) {
      throw unusable(file, error);
    }
  }

  /** Whether the directory has a database that has not moved. @throws `store.unusable` */
  static isIn(controlDir: string): boolean {
    const file = join(controlDir, 'control.db');
    if (!existsSync(file)) return false;
    try {
      return connect(file, (db) => {
        db.exec(`PRAGMA busy_timeout=${busyMs}`);
        const version = versionOf(db);
        db.close();
        return version !== movedVersion;
      });
    } catch (error) {
      throw unusable(file, error);
    }
  }

  private constructor(file: string, db: Database.Database) {
    this.file = file;
    this.#db = db;
    this.#db.exec(`PRAGMA busy_timeout=${busyMs}`);
    enterWalMode(db);
    this.#db.exec('PRAGMA synchronous=FULL');
    this.#checkpoints = new LogCheckpoints(file, db);
    try {
      this.change(() => {
        if (this.version() === 0) this.migrate();
      });
      // This process may read, and act on, data that another process has committed but not yet
      // synced.
      this.syncLog();
      syncPath(dirname(file));
      syncPath(dirname(dirname(file)));
    } catch (error) {
      this.#checkpoints.close();
      throw error;
    }
  }

  /**
   * Makes durable what was read, because the process that committed it may have died before its
   * sync.
   */
  syncLog(): void {
    syncPath(`${this.file}-wal`);
  }

  /** Runs `work` as one durable change, exclusive of all other processes. */
  change<Result>(work: () => Result): Result {
    this.#checkpoints.runIfDue();
    return this.#transaction('BEGIN IMMEDIATE', work);
  }

  read<Result>(work: () => Result): Result {
    return this.#transaction('BEGIN', work);
  }

  #transaction<Result>(begin: string, work: () => Result): Result {
    this.#db.exec(begin);
    try {
      const result = work();
      this.#db.exec('COMMIT');
      return result;
    } catch (error) {
      if (this.#db.inTransaction) this.#db.exec('ROLLBACK');
      throw error;
    }
  }

  all(sql: string, ...values: readonly Value[]): Row[] {
    return this.#prepare(sql).all(...values) as Row[];
  }

  /** Runs a query that should match at most one row, and returns the first row, or null. */
  one(sql: string, ...values: readonly Value[]): Row | null {
    return this.all(sql, ...values)[0] ?? null;
  }

  /** @returns how many rows changed */
  run(sql: string, ...values: readonly Value[]): number {
    if (!this.#db.inTransaction) this.#checkpoints.runIfDue();
    return this.#prepare(sql).run(...values).changes;
  }

  now(): number {
    return Date.now();
  }

  /**
   * Builds the SELECT list of all columns of a table. Text is read as bytes, because libsql ends a
   * string at a NUL.
   */
  wholeRow(table: string): string {
    return this.all('SELECT name, type FROM pragma_table_info(?)', table)
      .map((row) => [text(row, 'name'), text(row, 'type')])
      .map(([name, type]) => (type === 'TEXT' ? `CAST(${name} AS BLOB) AS ${name}` : name))
      .join(', ');
  }

  /**
   * Within a change, makes the store unusable. The tables are renamed, so that even a process of an
   * earlier release that has the store open can neither write nor accept a token.
   */
  markMoved(place: string): void {
    for (const table of Object.keys(tableKeys)) {
      this.#db.exec(`ALTER TABLE ${table} RENAME TO moved_${table}`);
    }
    this.#db.exec(`CREATE TABLE moved(place TEXT); PRAGMA user_version=${movedVersion}`);
    this.run('INSERT INTO moved VALUES (?)', place);
  }

  /** Checks that the store has not been marked as moved. @throws `store.moved` */
  requireNotMoved(): void {
    if (versionOf(this.#db) !== movedVersion) return;
    const place = text(this.one('SELECT place FROM moved') ?? {}, 'place');
    throw fail('store.moved', { file: this.file, place });
  }

  close(): void {
    this.#statements.clear();
    this.#checkpoints.close();
    this.#db.close();
  }

  version(): number {
    this.requireNotMoved();
    const present = versionOf(this.#db);
    const reason = newerSchema(present);
    if (reason !== null) throw fail('store.unusable', { file: this.file, reason });
    return present;
  }

  columns(): string[] {
    const sql = `SELECT t.name || '.' || c.name AS name
      FROM sqlite_schema t, pragma_table_info(t.name) c WHERE t.type = 'table'`;
    return this.all(sql).map((row) => text(row, 'name'));
  }

  migrate(): void {
    for (const sql of sqliteMigrations.slice(this.version())) this.#db.exec(repeatable(sql));
    this.#db.exec(`PRAGMA user_version=${currentVersion}`);
    this.#statements.clear();
  }

  addTables(): void {
    for (const sql of tableStatements(sqliteMigrations.slice(this.version()))) this.#db.exec(sql);
  }

  #prepare(sql: string): Database.Statement {
    let statement = this.#statements.get(sql);
    if (statement === undefined) {
      statement = this.#db.prepare(sql);
      this.#statements.set(sql, statement);
    }
    return statement;
  }
}

/**
 * Switches a new database to WAL mode. SQLite ignores its busy timeout here, because it holds a
 * read lock when it asks for the write lock (https://sqlite.org/c3ref/busy_handler.html). So after
 * a refusal, an empty transaction waits for the other process.
 */
function enterWalMode(db: Database.Database): void {
  const giveUp = Date.now() + busyMs;
  for (;;) {
    try {
      db.exec('PRAGMA journal_mode=WAL');
      break;
    } catch (error) {
      if (!isErrno(error, 'SQLITE_BUSY') || Date.now() > giveUp) throw error;
      db.exec('BEGIN IMMEDIATE; ROLLBACK');
    }
  }
  const [mode] = db.prepare('PRAGMA journal_mode').raw().all() as string[][];
  if (mode?.[0] !== 'wal') throw new Error(`its journal mode is ${mode?.[0]} instead of wal`);
}

/** The number of migrations that have been applied. */
function versionOf(db: Database.Database): number {
  const [version] = db.prepare('PRAGMA user_version').raw().all() as number[][];
  return version?.[0] ?? 0;
}

function unusable(file: string, error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  const known = 'code' in error && typeof error.code === 'string' && !('details' in error);
  return known ? fail('store.unusable', { file, reason: error.message }, { cause: error }) : error;
}

/** Reads a column that the table declares to be text. */
export function text(row: Row, column: string): string {
  const value = row[column];
  if (value instanceof ArrayBuffer) return Buffer.from(value).toString('utf8');
  assert(typeof value === 'string', `column ${column} is text`);
  return value;
}

export function textOrNull(row: Row, column: string): string | null {
  return row[column] == null ? null : text(row, column);
}

export function count(row: Row, column: string): number {
  const value = row[column];
  assert(typeof value === 'number', `column ${column} is a number`);
  return value;
}

export function countOrNull(row: Row, column: string): number | null {
  return row[column] == null ? null : count(row, column);
}
