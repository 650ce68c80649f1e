/**
 * Results of HTTP requests with an `Idempotency-Key`. The same principal, key and payload get the
 * same answer for a day.
 *
 * An unfinished operation has a lease, by the database's clock, which its process renews. Once the
 * lease has run out, any process may run the operation again. If the first was only cut off, both
 * send the same operation id, so the request still counts once.
 */
import { count, countOrNull, text, textOrNull } from './control-tables.ts';
import type { StoreDatabase } from './store-database.ts';

export type OperationState =
  /** The caller must run the operation and call `finish`. */
  | { readonly kind: 'fresh' }
  | { readonly kind: 'in-progress' }
  | { readonly kind: 'other-payload' }
  | { readonly kind: 'recorded'; readonly status: number; readonly body: string };

export interface FoundOperation {
  readonly payload: string;
  /** Milliseconds since 1970. */
  readonly begunAt: number;
  /** Null until the operation has ended. */
  readonly body: string | null;
  /** Whether it has not ended, and its process no longer runs it. */
  readonly isInterrupted: boolean;
}

export interface OperationName {
  /** Id of the token, or a name for requests without one. */
  readonly principal: string;
  readonly key: string;
}

/** Responses with this status or a higher one are not final. */
const firstRetried = 500;

const keptMs = 24 * 60 * 60 * 1000;

/** A process that has not renewed an operation for this long counts as dead. */
export const leaseMs = 10_000;

/** Earlier releases take no lease. */
const leaseOf = `coalesce(lease_until, begun_at + ${5 * 60 * 1000})`;

const selectOne = `SELECT payload, begun_at, status, body, ${leaseOf} AS lease FROM operation
  WHERE principal = ? AND key = ?`;

export class OperationTable {
  readonly #tables: StoreDatabase;
  /** Distinguishes this process's operations from those of a process that is gone. */
  readonly #runner: string;

  constructor(tables: StoreDatabase, runner: string) {
    this.#tables = tables;
    this.#runner = runner;
  }

  /** Durable before it returns `fresh`. */
  begin({ principal, key, payload }: OperationName & { readonly payload: string }): OperationState {
    return this.#tables.change(() => {
      const now = this.#tables.now();
      this.#tables.run('DELETE FROM operation WHERE begun_at < ?', now - keptMs);
      const row = this.#tables.one(selectOne, principal, key);
      if (row !== null && text(row, 'payload') !== payload) return { kind: 'other-payload' };
      const status = row === null ? null : countOrNull(row, 'status');
      // It failed because a server or agent was unavailable. Its progress is unknown, so it is run
      // again.
      if (row !== null && status !== null && status < firstRetried) {
        return { kind: 'recorded', status, body: textOrNull(row, 'body') ?? '' };
      }
      const isLeased = row !== null && now < count(row, 'lease');
      if (status === null && isLeased) return { kind: 'in-progress' };
      this.#tables.run(
        `INSERT INTO operation(principal, key, payload, begun_at, runner, lease_until)
           VALUES (?, ?, ?, ?, ?, ?) ON CONFLICT (principal, key)
           DO UPDATE SET begun_at = excluded.begun_at, runner = excluded.runner,
             lease_until = excluded.lease_until, status = NULL, body = NULL`,
        principal,
        key,
        payload,
        now,
        this.#runner,
        now + leaseMs,
      );
      return { kind: 'fresh' };
    });
  }

  /** Extends the leases of operations that this process is still running. @returns their number */
  renew(names: readonly OperationName[]): number {
    return this.#tables.change(() => {
      const until = this.#tables.now() + leaseMs;
      const sql = `UPDATE operation SET lease_until = ?
        WHERE principal = ? AND key = ? AND runner = ?`;
      return names.filter(
        ({ principal, key }) => this.#tables.run(sql, until, principal, key, this.#runner) > 0,
      ).length;
    });
  }

  /** Returns the operation; null if it was never begun, or has been forgotten. */
  find({ principal, key }: OperationName): FoundOperation | null {
    const row = this.#tables.one(selectOne, principal, key);
    if (row === null) return null;
    return {
      payload: text(row, 'payload'),
      begunAt: count(row, 'begun_at'),
      body: textOrNull(row, 'body'),
      isInterrupted: row['status'] === null && count(row, 'lease') <= this.#tables.now(),
    };
  }

  /** Stores the response that the same request gets from now on. */
  finish(
    { principal, key }: OperationName,
    { status, body }: { readonly status: number; readonly body: string },
  ): void {
    this.#tables.run(
      'UPDATE operation SET status = ?, body = ? WHERE principal = ? AND key = ? AND runner = ?',
      status,
      body,
      principal,
      key,
      this.#runner,
    );
  }

  /** Forgets a request that had no effect, so that it can be sent again with its key. */
  forget({ principal, key }: OperationName): void {
    this.#tables.run(
      'DELETE FROM operation WHERE principal = ? AND key = ? AND runner = ? AND status IS NULL',
      principal,
      key,
      this.#runner,
    );
  }

  /**
   * Allows the requests that an earlier process left unfinished to be sent again. A server calls
   * this at startup. A shared store has other servers, so there the leases decide instead.
   * @returns how many there were
   */
  resolveLeft(): number {
    if (this.#tables.isShared) return 0;
    return this.#tables.run(
      'DELETE FROM operation WHERE status IS NULL AND runner <> ?',
      this.#runner,
    );
  }
}
