/**
 * The control plane's own database, `<controlDir>/control.db`: SQLite in WAL mode with
 * synchronous=FULL, so that a commit is durable. Several processes may have it open. A change waits
 * for another process's change, up to {@link busyMs}. Checkpoints are in log-checkpoints.ts.
 *
 * Runs in the store's thread (store-thread.ts), where a call may block. Uses libsql 0.5.29, which
 * has better-sqlite3's API.
 */
import { closeSync, fsyncSync, openSync } from 'node:fs';
import { dirname, join } from 'node:path';

import type Database from 'libsql';

import { assert, fail } from '../../core/errors.ts';
import { connect } from '../../storage/engines/sqlite-connection.ts';
import { LogCheckpoints } from './log-checkpoints.ts';
import { prepareStoreFiles } from './store-files.ts';

/** A change takes a millisecond, or a few more on a slow disk. */
const busyMs = 10_000;

/**
 * One entry per version, in order, never changed once released. `PRAGMA user_version` counts the
 * entries that have been applied to a database.
 */
const migrations: readonly string[] = [
  `
  CREATE TABLE snapshot(
    digest TEXT PRIMARY KEY, policy TEXT NOT NULL, rollout_id TEXT NOT NULL,
    requested_by TEXT NOT NULL, clusters INTEGER NOT NULL, at TEXT NOT NULL
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE snapshot_cluster(
    digest TEXT NOT NULL, position INTEGER NOT NULL, cluster TEXT NOT NULL,
    hosts TEXT NOT NULL, members TEXT NOT NULL, PRIMARY KEY(digest, position)
  ) STRICT, WITHOUT ROWID;
  CREATE UNIQUE INDEX snapshot_cluster_name ON snapshot_cluster(digest, cluster);

  CREATE TABLE inventory(
    revision INTEGER PRIMARY KEY, digest TEXT NOT NULL, at TEXT NOT NULL, by TEXT NOT NULL,
    content TEXT NOT NULL
  ) STRICT;

  CREATE TABLE audit(
    seq INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE, at TEXT NOT NULL, by TEXT NOT NULL,
    role TEXT, action TEXT NOT NULL, subject TEXT NOT NULL, reason TEXT NOT NULL,
    digests TEXT NOT NULL, outcome TEXT, previous TEXT NOT NULL, hash TEXT NOT NULL
  ) STRICT;
  CREATE INDEX audit_subject ON audit(subject, seq);
  CREATE INDEX audit_by ON audit(by, seq);
  CREATE TRIGGER audit_follows BEFORE INSERT ON audit
    WHEN NEW.seq IS NOT (SELECT coalesce(max(seq), 0) + 1 FROM audit)
    BEGIN SELECT RAISE(ABORT, 'audit lines follow each other'); END;
  CREATE TRIGGER audit_stays BEFORE UPDATE ON audit
    BEGIN SELECT RAISE(ABORT, 'audit lines are never changed'); END;
  CREATE TRIGGER audit_is_kept BEFORE DELETE ON audit
    BEGIN SELECT RAISE(ABORT, 'audit lines are never deleted'); END;

  CREATE TABLE token(
    id TEXT PRIMARY KEY, name TEXT NOT NULL, hash TEXT NOT NULL UNIQUE, role TEXT NOT NULL,
    created_at INTEGER NOT NULL, created_by TEXT NOT NULL, expires_at INTEGER,
    last_used_at INTEGER, revoked_at INTEGER
  ) STRICT, WITHOUT ROWID;
  CREATE UNIQUE INDEX token_name ON token(name) WHERE revoked_at IS NULL;

  CREATE TABLE operation(
    principal TEXT NOT NULL, key TEXT NOT NULL, payload TEXT NOT NULL, begun_at INTEGER NOT NULL,
    runner TEXT NOT NULL, status INTEGER, body TEXT, PRIMARY KEY(principal, key)
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX operation_begun ON operation(begun_at);

  CREATE TABLE notice(
    id TEXT PRIMARY KEY, at INTEGER NOT NULL, kind TEXT NOT NULL, subject TEXT NOT NULL,
    text TEXT NOT NULL, attempts INTEGER NOT NULL, due_at INTEGER, failure TEXT
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX notice_due ON notice(due_at) WHERE due_at IS NOT NULL;
  `,
  `
  CREATE TABLE rollout(
    fleet TEXT NOT NULL, rollout_id TEXT NOT NULL, snapshot TEXT NOT NULL,
    started_at INTEGER NOT NULL, PRIMARY KEY(fleet, rollout_id)
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE cluster_result(
    fleet TEXT NOT NULL, rollout_id TEXT NOT NULL, cluster TEXT NOT NULL, outcome TEXT NOT NULL,
    reason TEXT, at INTEGER NOT NULL, PRIMARY KEY(fleet, rollout_id, cluster)
  ) STRICT, WITHOUT ROWID;
  `,
];

/**
 * No buffers, because libsql mistakes a lone buffer for named parameters and aborts the process.
 */
export type Value = string | number | null;
export type Row = Readonly<Record<string, unknown>>;

/** One open database; calls block. */
export class ControlTables {
  readonly file: string;
  readonly #db: Database.Database;
  readonly #checkpoints: LogCheckpoints;
  readonly #statements = new Map<string, Database.Statement>();

  /** Creates the directory and the database if they are missing. @throws `store.unusable` */
  static open(controlDir: string): ControlTables {
    const file = join(controlDir, 'control.db');
    try {
      prepareStoreFiles(file);
      return connect(file, (db) => new ControlTables(file, db));
    } catch (error) {
      throw unusable(file, error);
    }
  }

  private constructor(file: string, db: Database.Database) {
    this.file = file;
    this.#db = db;
    this.#db.exec(`PRAGMA busy_timeout=${busyMs}`);
    const [mode] = this.#db.prepare('PRAGMA journal_mode=WAL').raw().all() as string[][];
    if (mode?.[0] !== 'wal') throw new Error(`its journal mode is ${mode?.[0]} instead of wal`);
    this.#db.exec('PRAGMA synchronous=FULL');
    this.#checkpoints = new LogCheckpoints(file, db);
    try {
      this.#migrate();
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
    this.#db.exec('BEGIN IMMEDIATE');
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

  /** The only row, or null. */
  one(sql: string, ...values: readonly Value[]): Row | null {
    return this.all(sql, ...values)[0] ?? null;
  }

  /** @returns how many rows changed */
  run(sql: string, ...values: readonly Value[]): number {
    if (!this.#db.inTransaction) this.#checkpoints.runIfDue();
    return this.#prepare(sql).run(...values).changes;
  }

  close(): void {
    this.#statements.clear();
    this.#checkpoints.close();
    this.#db.close();
  }

  #migrate(): void {
    this.change(() => {
      const [version] = this.#db.prepare('PRAGMA user_version').raw().all() as number[][];
      const present = version?.[0] ?? 0;
      if (present > migrations.length) {
        const reason = `it has version ${present}, and this release supports ${migrations.length}`;
        throw fail('store.unusable', { file: this.file, reason });
      }
      for (const [i, sql] of migrations.entries()) {
        if (i < present) continue;
        this.#db.exec(sql);
        this.#db.exec(`PRAGMA user_version=${i + 1}`);
      }
    });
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

function syncPath(path: string): void {
  const handle = openSync(path, 'r');
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}

function unusable(file: string, error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  const known = 'code' in error && typeof error.code === 'string' && !('details' in error);
  return known ? fail('store.unusable', { file, reason: error.message }, { cause: error }) : error;
}

/** A column that the table declares to be text. */
export function text(row: Row, column: string): string {
  const value = row[column];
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
