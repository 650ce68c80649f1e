/**
 * Converts the store of an earlier release, which that release then refuses. So a backup that it
 * can restore is saved first, and a command that only reads converts nothing (OPS-23).
 *
 * Until a command writes, each of its reads runs in a transaction that applies the migrations and
 * is rolled back. If no backup can be saved, as on a full disk, a freeze, a hold or a revocation
 * must still be stored. The write then goes to the unconverted store, which gets only the tables
 * that it lacks. Its own release ignores those.
 */
import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';

import { fail, hasCode, messageOf, QuorumshiftError } from '../../core/errors.ts';
import { writeBackup } from '../backup/backup-file.ts';
import type { Row, StoreDatabase, Value, VersionedDatabase } from './store-database.ts';
import { giveToDirectoryOwner } from './store-files.ts';
import { currentVersion } from './store-schema.ts';

/** Does nothing to a store of this release. @throws `store.not-converted`, `store.unavailable` */
export function convertStore(database: VersionedDatabase, controlDir: string): void {
  if (database.version() === currentVersion) return;
  const time = new Date().toISOString().replaceAll(/[-:.]/g, '');
  const file = join(controlDir, `before-conversion-${time}-${randomUUID().slice(0, 8)}.jsonl`);
  try {
    // Without the lock, which other processes would not wait for so long.
    writeBackup(file, database);
    giveToDirectoryOwner(file);
    const isFirst = database.change(() => {
      const isEarlier = database.version() < currentVersion;
      database.migrate();
      return isEarlier;
    });
    // The other process has saved a backup too, and this one may show the converted store.
    if (!isFirst) rmSync(file);
  } catch (cause) {
    // The conversion may have been committed.
    if (hasCode(cause, 'store.unavailable')) throw cause;
    if (database.version() === currentVersion) return;
    // A service tries again at each restart, which must not fill the disk.
    rmSync(file, { force: true });
    throw fail(
      'store.not-converted',
      { place: database.file, reason: messageOf(cause) },
      { cause },
    );
  }
}

/** Each ends a transaction of {@link UnconvertedStore}, and so rolls its migrations back. */
const hasRead = new Error('the work has only read');
const mustWrite = new Error('the work must write');

/** Shows an earlier release's store with today's tables, and converts it at the first write. */
export class UnconvertedStore implements StoreDatabase {
  readonly file: string;
  readonly isShared: boolean;
  readonly #database: VersionedDatabase;
  readonly #controlDir: string;
  #transaction: 'trial' | 'real' | null = null;
  #isConverted = false;
  /** Why it was not converted. That is not tried again for each write. */
  #refusal: Error | null = null;

  constructor(database: VersionedDatabase, controlDir: string) {
    this.file = database.file;
    this.isShared = database.isShared;
    this.#database = database;
    this.#controlDir = controlDir;
  }

  change<Result>(work: () => Result): Result {
    try {
      if (!this.#isConverted) return this.#trial(work);
    } catch (error) {
      if (error !== mustWrite) throw error;
      this.#convert();
    }
    try {
      return this.#database.change(() => {
        if (!this.#isConverted) this.#database.addTables();
        return this.#within('real', work);
      });
    } catch (error) {
      // The statement may need a column that only the conversion adds.
      throw error instanceof QuorumshiftError ? error : (this.#refusal ?? error);
    }
  }

  read<Result>(work: () => Result): Result {
    return this.#isConverted ? this.#database.read(work) : this.#trial(work);
  }

  all(sql: string, ...values: readonly Value[]): Row[] {
    return this.#reading(() => this.#database.all(sql, ...values));
  }

  one(sql: string, ...values: readonly Value[]): Row | null {
    return this.all(sql, ...values)[0] ?? null;
  }

  run(sql: string, ...values: readonly Value[]): number {
    if (this.#transaction === 'trial') throw mustWrite;
    const write = (): number => this.#database.run(sql, ...values);
    return this.#transaction === 'real' ? write() : this.change(() => this.run(sql, ...values));
  }

  wholeRow(table: string): string {
    return this.#reading(() => this.#database.wholeRow(table));
  }

  now(): number {
    return this.#database.now();
  }

  syncLog(): void {
    this.#database.syncLog();
  }

  close(): void {
    this.#database.close();
  }

  #reading<Result>(work: () => Result): Result {
    return this.#isConverted || this.#transaction !== null ? work() : this.#trial(work);
  }

  #trial<Result>(work: () => Result): Result {
    let result: Result | undefined;
    try {
      return this.#database.change((): never => {
        this.#database.migrate();
        result = this.#within('trial', work);
        throw hasRead;
      });
    } catch (error) {
      if (error !== hasRead) throw error;
      return result as Result;
    }
  }

  #within<Result>(transaction: 'trial' | 'real', work: () => Result): Result {
    this.#transaction = transaction;
    try {
      return work();
    } finally {
      this.#transaction = null;
    }
  }

  #convert(): void {
    if (this.#refusal !== null) return;
    try {
      convertStore(this.#database, this.#controlDir);
      this.#isConverted = true;
    } catch (error) {
      if (!hasCode(error, 'store.not-converted')) throw error;
      this.#refusal = error;
    }
  }
}
