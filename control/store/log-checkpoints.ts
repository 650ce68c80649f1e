/**
 * Checkpoints of the control store's write-ahead log that never run beside a write.
 *
 * libsql 0.5.29 has SQLite 3.45.1, and with it the WAL-reset bug that 3.51.3 fixed
 * (https://sqlite.org/wal.html#walresetbug). If a commit restarts the log while another connection
 * begins a checkpoint, that checkpoint marks frames as copied that are not, and committed
 * transactions are lost. Only the holder of the write lock restarts the log. So automatic
 * checkpoints, which take no such lock, are off, and a second connection checkpoints while the
 * first holds the write lock. The checkpoint of the last connection that closes is safe too,
 * because it locks the whole database.
 *
 * Two simpler ways do not work. A FULL checkpoint takes the write lock itself, but continues
 * without it when its wait ends. A change to a rollback journal needs every other process to close
 * the store, which never happens where they restart one at a time.
 */
import { statSync } from 'node:fs';

import type Database from 'libsql';

import { connect } from '../../storage/engines/sqlite-connection.ts';

/** A log larger than this is checkpointed. SQLite's own limit is the same: 1,000 pages of 4 KiB. */
const maxLogBytes = 4 * 1024 * 1024;

export class LogCheckpoints {
  readonly #log: string;
  readonly #writer: Database.Database;
  readonly #checkpointer: Database.Database;

  /** @param writer the connection to `file` that makes all changes of this process */
  constructor(file: string, writer: Database.Database) {
    this.#log = `${file}-wal`;
    this.#writer = writer;
    writer.exec('PRAGMA wal_autocheckpoint=0');
    // A restarted log shrinks to this size, so a larger file means that a checkpoint is due.
    writer.exec(`PRAGMA journal_size_limit=${maxLogBytes}`);
    this.#checkpointer = connect(file, (db) => db);
  }

  /** Call it before a change and outside a transaction. The change then restarts the log. */
  runIfDue(): void {
    if ((statSync(this.#log, { throwIfNoEntry: false })?.size ?? 0) <= maxLogBytes) return;
    this.#writer.exec('BEGIN IMMEDIATE');
    try {
      this.#checkpointer.exec('PRAGMA synchronous=FULL; PRAGMA wal_checkpoint(PASSIVE)');
    } finally {
      this.#writer.exec('ROLLBACK');
    }
  }

  close(): void {
    this.#checkpointer.close();
  }
}
