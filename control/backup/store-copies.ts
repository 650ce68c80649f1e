/** Copies of the whole store: to a backup, from a backup, and from SQLite to PostgreSQL. */
import { randomUUID } from 'node:crypto';

import { fail } from '../../core/errors.ts';
import type { AuditTable } from '../audit/audit-table.ts';
import { ControlTables } from '../store/control-tables.ts';
import { convertStore } from '../store/store-conversion.ts';
import type { StoreDatabase, VersionedDatabase } from '../store/store-database.ts';
import { backupRows, checkBackup, writeBackup, type BackupSummary } from './backup-file.ts';
import { fill, isEmpty, storeRows, summarize, type RowsSummary } from './store-rows.ts';

export class StoreCopies {
  readonly #database: StoreDatabase;
  /** The same, in its own version. */
  readonly #stored: VersionedDatabase;
  readonly #audit: AuditTable;
  readonly #controlDir: string;

  constructor(
    database: StoreDatabase,
    {
      stored,
      audit,
      controlDir,
    }: {
      readonly stored: VersionedDatabase;
      readonly audit: AuditTable;
      readonly controlDir: string;
    },
  ) {
    this.#database = database;
    this.#stored = stored;
    this.#audit = audit;
    this.#controlDir = controlDir;
  }

  /** Of one moment, while other processes write. @throws `backup.not-written` */
  backup(file: string): BackupSummary {
    return writeBackup(file, this.#stored);
  }

  /**
   * In one change, fills the empty store, suspends its tokens, and records that in the audit log.
   * @throws `backup.invalid`, `store.not-empty`
   */
  restore(given: {
    /** Null if the database has already been set back by other means. */
    readonly file: string | null;
    readonly by: string;
    readonly reason: string;
  }): void {
    const { file, by } = given;
    const database = this.#database;
    const backup = file === null ? null : { file, ...checkBackup(file) };
    database.change(() => {
      if (backup !== null) {
        if (!isEmpty(database)) throw this.#notEmpty('restore a backup');
        fill(database, { rows: backupRows(backup.file), expected: backup });
      }
      const now = database.now();
      // The tokens may have been revoked since, and the schedules deleted.
      database.run('UPDATE token SET suspended_at = ? WHERE revoked_at IS NULL', now);
      database.run('UPDATE schedule SET restored_at = ?', now);
      const from = backup === null ? 'an earlier state' : `the backup of ${backup.at}`;
      const lost = `the lines that had followed line ${this.#audit.ends().head.seq} are lost`;
      this.#audit.writeRestore({
        id: `restore/${randomUUID()}`,
        by,
        reason: `the store was restored to ${from}, and ${lost}. ${given.reason}`.trim(),
        digests: backup === null ? [] : [backup.sha256],
      });
    });
    this.#audit.acceptRestore();
  }

  /**
   * Copies the SQLite store of the directory into this one, and then makes it unusable. Its lock is
   * held throughout, so no change is left behind. A call that was interrupted can be repeated.
   * @throws `store.not-empty`, `store.moved`
   */
  takeOver(): RowsSummary {
    const source = ControlTables.open(this.#controlDir);
    const target = this.#database;
    try {
      convertStore(source, this.#controlDir);
      return source.change(() => {
        const expected = summarize(storeRows(source));
        target.change(() => {
          if (isEmpty(target)) return fill(target, { rows: storeRows(source), expected });
          if (isEmpty(source) || summarize(storeRows(target)).sha256 === expected.sha256) return;
          throw this.#notEmpty('move the store');
        });
        source.markMoved(target.file);
        return expected;
      });
    } finally {
      source.close();
    }
  }

  #notEmpty(action: string): Error {
    return fail('store.not-empty', { action, place: this.#database.file });
  }
}
