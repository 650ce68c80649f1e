/**
 * The store in a PostgreSQL database, which processes of several machines share.
 *
 * Every change takes one advisory lock, so changes run one at a time, as they do in SQLite, and the
 * audit log is one chain. Every change also stores a random id. If the connection is lost during
 * the commit, the process takes the lock again, by which time the first attempt has ended one way
 * or the other, and repeats the change only if that id is missing.
 */
import { randomUUID } from 'node:crypto';

import { fail, messageOf, QuorumshiftError } from '../../core/errors.ts';
import type { PostgresConfig } from '../../schemas/control-config.ts';
import { count, text } from '../store/control-tables.ts';
import type { Row, Value, VersionedDatabase } from '../store/store-database.ts';
import {
  newerSchema,
  postgresMigrations,
  repeatable,
  tableStatements,
} from '../store/store-schema.ts';
import { PostgresConnection } from './postgres-connection.ts';
import type { PostgresResult } from './postgres-messages.ts';

/**
 * Begins a change. The first time-out frees the lock of a process whose machine has died. The
 * second ends a wait for the lock before the client gives up, because the server would not notice
 * that. A commit must be durable even if the server's default is not, and a stricter default is
 * kept. The lock's number is arbitrary.
 */
const beginChange = `BEGIN ISOLATION LEVEL READ COMMITTED;
  SET LOCAL idle_in_transaction_session_timeout = '10s';
  SET LOCAL lock_timeout = '15s';
  SELECT set_config('synchronous_commit', 'on', true)
    WHERE current_setting('synchronous_commit') = 'off';
  SELECT pg_advisory_xact_lock(124740486915700)`;

const ownTables = `CREATE TABLE store_version(version BIGINT NOT NULL);
  INSERT INTO store_version VALUES (0);
  CREATE TABLE store_change(id TEXT PRIMARY KEY, at TIMESTAMPTZ NOT NULL DEFAULT now());
  CREATE INDEX store_change_at ON store_change(at)`;

export class PostgresDatabase implements VersionedDatabase {
  readonly isShared = true;
  readonly file: string;
  readonly #connection: PostgresConnection;
  #inTransaction = false;

  /**
   * Opens the store. The database must exist, and the store is not converted.
   * @throws `store.unavailable`, `store.unusable`
   */
  static open(config: PostgresConfig, { create }: { readonly create: boolean }): PostgresDatabase {
    const database = new PostgresDatabase(new PostgresConnection(config));
    try {
      if (!database.#hasStore()) {
        if (!create) throw new Error('the database holds no store');
        database.#transaction(beginChange, () => database.#create());
      }
      return database;
    } catch (cause) {
      database.close();
      if (cause instanceof QuorumshiftError) throw cause;
      throw fail('store.unusable', { file: database.file, reason: messageOf(cause) }, { cause });
    }
  }

  private constructor(connection: PostgresConnection) {
    this.#connection = connection;
    this.file = connection.place;
  }

  change<Result>(work: () => Result): Result {
    const id = randomUUID();
    let attempt: { readonly result: Result } | null = null;
    return this.#transaction(beginChange, () => {
      const find = 'SELECT id FROM store_change WHERE id = ?';
      if (attempt === null || this.one(find, id) === null) attempt = { result: work() };
      // Write even if the first attempt has committed, so that the commit waits for synchronous
      // standbys.
      this.#query(`DELETE FROM store_change WHERE at < now() - interval '1 hour';
        INSERT INTO store_change(id) VALUES ('${id}') ON CONFLICT (id) DO UPDATE SET at = now()`);
      return attempt.result;
    });
  }

  read<Result>(work: () => Result): Result {
    return this.#transaction('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY', work);
  }

  all(sql: string, ...values: readonly Value[]): Row[] {
    return this.#query(sql, values).rows;
  }

  one(sql: string, ...values: readonly Value[]): Row | null {
    return this.all(sql, ...values)[0] ?? null;
  }

  run(sql: string, ...values: readonly Value[]): number {
    const write = () => this.#query(sql, values).changed;
    return this.#inTransaction ? write() : this.change(write);
  }

  now(): number {
    const sql = 'SELECT (extract(epoch FROM clock_timestamp()) * 1000)::bigint AS ms';
    return count(this.one(sql) ?? {}, 'ms');
  }

  /**
   * Whether the server accepts writes. The connection to a standby is closed, so that the next call
   * finds out whether the name leads to a new primary.
   */
  isWritable(): boolean {
    const found = this.one(`SELECT current_setting('transaction_read_only') AS read_only`);
    if (found?.['read_only'] === 'off') return true;
    this.#connection.close();
    return false;
  }

  wholeRow(): string {
    return '*';
  }

  /** Does nothing, because PostgreSQL shows a commit only once it is durable. */
  syncLog(): void {}

  close(): void {
    this.#connection.close();
  }

  version(): number {
    const present = count(this.one('SELECT version FROM store_version') ?? {}, 'version');
    const reason = newerSchema(present);
    if (reason !== null) throw fail('store.unusable', { file: this.file, reason });
    return present;
  }

  columns(): string[] {
    const sql = `SELECT relname || '.' || attname AS name
      FROM pg_class JOIN pg_attribute ON attrelid = pg_class.oid
      WHERE relkind = 'r' AND attnum > 0 AND NOT attisdropped AND pg_table_is_visible(pg_class.oid)
        AND relnamespace <> 'pg_catalog'::regnamespace`;
    return this.all(sql).map((row) => text(row, 'name'));
  }

  migrate(): void {
    for (const sql of postgresMigrations.slice(this.version())) {
      this.#query(`${repeatable(sql)}; UPDATE store_version SET version = version + 1`);
    }
  }

  addTables(): void {
    for (const sql of tableStatements(postgresMigrations.slice(this.version()))) this.#query(sql);
  }

  #query(sql: string, values: readonly Value[] = []): PostgresResult {
    const send = () => this.#connection.query(sql, values);
    return this.#inTransaction ? send() : this.#connection.withRetries(send);
  }

  #transaction<Result>(begin: string, work: () => Result): Result {
    return this.#connection.withRetries(() => {
      this.#inTransaction = true;
      try {
        this.#query(begin);
        const result = work();
        this.#query('COMMIT');
        return result;
      } catch (error) {
        if (this.#connection.isConnected) this.#query('ROLLBACK');
        throw error;
      } finally {
        this.#inTransaction = false;
      }
    });
  }

  #hasStore(): boolean {
    const server =
      this.one(`SELECT to_regclass('store_version')::text AS store,
        current_setting('server_encoding') AS encoding,
        current_setting('transaction_read_only') AS read_only`) ?? {};
    const encoding = text(server, 'encoding');
    if (encoding !== 'UTF8') throw new Error(`its encoding is ${encoding} instead of UTF8`);
    if (server['read_only'] === 'on') throw new Error('it is read-only, or a standby');
    return server['store'] !== null && this.version() > 0;
  }

  /** Creates the store's tables, unless another process has done so first. */
  #create(): void {
    if (this.#hasStore()) return;
    this.#query(ownTables);
    this.migrate();
  }
}
