/**
 * What the store's tables need of a database: SQLite (control-tables.ts) or PostgreSQL
 * (../postgres/). Both run the same SQL, with `?` for values. Calls block the store's thread.
 */

/**
 * No buffers, because libsql mistakes a lone buffer for named parameters and aborts the process.
 */
export type Value = string | number | null;
export type Row = Readonly<Record<string, unknown>>;

export interface StoreDatabase {
  /** The database's path or URL, for messages. */
  readonly file: string;
  /** Whether processes of other machines may have the database open. */
  readonly isShared: boolean;
  /**
   * Runs `work` as one durable change, exclusive of all other processes. If the connection is lost,
   * `work` may run again, and only its last run counts.
   */
  change<Result>(work: () => Result): Result;
  /** Runs `work` on one unchanging view of all tables. It delays no change. */
  read<Result>(work: () => Result): Result;
  all(sql: string, ...values: readonly Value[]): Row[];
  /** The only row, or null. */
  one(sql: string, ...values: readonly Value[]): Row | null;
  /**
   * Runs a statement. Outside a change, the statement is a change of its own.
   * @returns how many rows changed
   */
  run(sql: string, ...values: readonly Value[]): number;
  /** Milliseconds since 1970, by a clock that all processes of the store share. */
  now(): number;
  /** The select list for all columns of a table, with texts that keep their NUL characters. */
  wholeRow(table: string): string;
  /** False if the database only answers reads, as a standby does. Absent if that cannot happen. */
  isWritable?(): boolean;
  /**
   * Makes the data that was read durable, in case the process that committed it died before its
   * sync.
   */
  syncLog(): void;
  close(): void;
}

/** A database whose tables may be those of an earlier release. */
export interface VersionedDatabase extends StoreDatabase {
  /**
   * The number of migrations that have been applied.
   * @throws `store.moved`; `store.unusable` if the store is newer than this release
   */
  version(): number;
  /** The database's columns, each as `table.column`. */
  columns(): string[];
  /** Within a change, applies the migrations that the database lacks. */
  migrate(): void;
  /** Within a change, creates the tables that the database lacks, without changing its version. */
  addTables(): void;
}

/**
 * How many rows one INSERT takes. A statement for each row would cost a round trip to the server
 * each time.
 */
export const rowsPerInsert = 100;

/** Inserts rows in batches. A column that a row does not have is set to NULL. */
export function insertRows(
  database: StoreDatabase,
  table: string,
  rows: readonly Readonly<Record<string, Value>>[],
): void {
  for (let at = 0; at < rows.length; at += rowsPerInsert) {
    const some = rows.slice(at, at + rowsPerInsert);
    const columns = [...new Set(some.flatMap((row) => Object.keys(row)))];
    database.run(
      `INSERT INTO ${table}(${columns.join(', ')})
         VALUES ${some.map(() => `(${placeholders(columns)})`).join(', ')}`,
      ...some.flatMap((row) => columns.map((column) => row[column] ?? null)),
    );
  }
}

export function placeholders(values: readonly unknown[]): string {
  return values.map(() => '?').join(', ');
}
