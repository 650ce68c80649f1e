/**
 * Converts the store of an earlier release, which that release then refuses. A backup that the
 * earlier release can restore is therefore saved first, and a command that only reads converts
 * nothing (OPS-23).
 *
 * Until a command writes, each of its queries begins with a WITH clause that stands in for the
 * tables and columns that the store lacks. That takes no lock that delays the running release. If
 * no backup can be saved, as on a full disk, a freeze, a hold or a revocation must still be stored.
 * The write then goes to the unconverted store, which gets only the tables that it lacks. The
 * earlier release ignores those tables.
 */
import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';

import { fail, hasCode, messageOf, QuorumshiftError } from '../../core/errors.ts';
import { writeBackup } from '../backup/backup-file.ts';
import type { Row, StoreDatabase, Value, VersionedDatabase } from './store-database.ts';
import { giveToDirectoryOwner } from './store-files.ts';
import { columnsOf, currentVersion, tableKeys, type Column } from './store-schema.ts';

/**
 * Converts an earlier release's store, and does nothing to a store of this release.
 * @throws `store.not-converted`, `store.unavailable`
 */
export function convertStore(database: VersionedDatabase, controlDir: string): void {
  if (database.version() === currentVersion) return;
  const time = new Date().toISOString().replaceAll(/[-:.]/g, '');
  const file = join(controlDir, `before-conversion-${time}-${randomUUID().slice(0, 8)}.jsonl`);
  try {
    // Write the backup without the lock, because other processes would not wait that long for the
    // lock.
    writeBackup(file, database);
    giveToDirectoryOwner(file);
    const isFirst = database.change(() => {
      const isEarlier = database.version() < currentVersion;
      database.migrate();
      return isEarlier;
    });
    // The other process has saved a backup too, and this process's backup may show the converted
    // store.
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

/**
 * Thrown to end a change of {@link UnconvertedStore} that has only read so far, and now needs to
 * write.
 */
const mustWrite = new Error('the work must write');

/** The WITH clause that gives a query today's tables; empty if the database has them all. */
function standIns(database: VersionedDatabase): string {
  // Refuses a store that has moved, or that a newer release has converted.
  database.version();
  const present = database.columns();
  const tables = Object.keys(tableKeys).flatMap((table) => {
    const has = ({ name }: Column): boolean => present.includes(`${table}.${name}`);
    const columns = columnsOf(table);
    if (columns.every(has)) return [];
    const list = columns.map((one) =>
      has(one) ? one.name : `CAST(NULL AS ${one.type}) AS ${one.name}`,
    );
    // SQLite would take the bare name for a recursive reference.
    const stored = database.isShared ? table : `main.${table}`;
    const rows = columns.some(has) ? `FROM ${stored}` : 'WHERE 1 = 0';
    return `${table} AS (SELECT ${list.join(', ')} ${rows})`;
  });
  return tables.length === 0 ? '' : `WITH ${tables.join(', ')} `;
}

/** Shows an earlier release's store with today's tables, and converts it at the first write. */
export class UnconvertedStore implements StoreDatabase {
  readonly file: string;
  readonly isShared: boolean;
  readonly #database: VersionedDatabase;
  readonly #controlDir: string;
  #transaction: 'trial' | 'real' | null = null;
  /** The WITH clause of the present trial. */
  #standIns = '';
  #isConverted = false;
  /** Why the store was not converted. The conversion is not tried again for each write. */
  #refusal: Error | null = null;

  constructor(database: VersionedDatabase, controlDir: string) {
    this.file = database.file;
    this.isShared = database.isShared;
    this.#database = database;
    this.#controlDir = controlDir;
  }

  change<Result>(work: () => Result): Result {
    try {
      if (!this.#isConverted) return this.#database.change(() => this.#trial(work));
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
    return this.#database.read(this.#isConverted ? work : () => this.#trial(work));
  }

  all(sql: string, ...values: readonly Value[]): Row[] {
    if (this.#transaction === null && !this.#isConverted)
      return this.read(() => this.all(sql, ...values));
    return this.#database.all(
      `${this.#transaction === 'trial' ? this.#standIns : ''}${sql}`,
      ...values,
    );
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
    return this.#database.wholeRow(table);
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

  #trial<Result>(work: () => Result): Result {
    this.#standIns = standIns(this.#database);
    return this.#within('trial', work);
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
