/**
 * Results of HTTP requests with an `Idempotency-Key`. The same principal, key and payload get the
 * same answer for a day.
 */
import { count, countOrNull, text, textOrNull, type ControlTables } from './control-tables.ts';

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
}

export interface OperationName {
  /** Id of the token, or a name for requests without one. */
  readonly principal: string;
  readonly key: string;
}

/** Responses with this status or a higher one are not final. */
const firstRetried = 500;

const keptMs = 24 * 60 * 60 * 1000;

/**
 * A request that is unfinished at this age never finishes, because its process was killed or gave
 * up.
 */
const longestMs = 5 * 60 * 1000;

export class OperationTable {
  readonly #tables: ControlTables;
  /** Distinguishes this process's operations from those of a process that is gone. */
  readonly #runner: string;

  constructor(tables: ControlTables, runner: string) {
    this.#tables = tables;
    this.#runner = runner;
  }

  /** Durable before it returns `fresh`. */
  begin({ principal, key, payload }: OperationName & { readonly payload: string }): OperationState {
    return this.#tables.change(() => {
      const now = Date.now();
      this.#tables.run('DELETE FROM operation WHERE begun_at < ?', now - keptMs);
      const row = this.#tables.one(
        'SELECT * FROM operation WHERE principal = ? AND key = ?',
        principal,
        key,
      );
      if (row !== null && text(row, 'payload') !== payload) return { kind: 'other-payload' };
      const status = row === null ? null : countOrNull(row, 'status');
      // It failed because a server or agent was unavailable. Its progress is unknown, so it is run
      // again.
      if (row !== null && status !== null && status < firstRetried) {
        return { kind: 'recorded', status, body: textOrNull(row, 'body') ?? '' };
      }
      const young = row !== null && now - count(row, 'begun_at') < longestMs;
      if (status === null && young) return { kind: 'in-progress' };
      this.#tables.run(
        `INSERT OR REPLACE INTO operation(principal, key, payload, begun_at, runner)
           VALUES (?, ?, ?, ?, ?)`,
        principal,
        key,
        payload,
        now,
        this.#runner,
      );
      return { kind: 'fresh' };
    });
  }

  /** Returns the operation; null if it was never begun, or has been forgotten. */
  find({ principal, key }: OperationName): FoundOperation | null {
    const row = this.#tables.one(
      'SELECT * FROM operation WHERE principal = ? AND key = ?',
      principal,
      key,
    );
    if (row === null) return null;
    return {
      payload: text(row, 'payload'),
      begunAt: count(row, 'begun_at'),
      body: textOrNull(row, 'body'),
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
   * Allows the requests that an earlier process left unfinished to be sent again. A process that is
   * the only server on this store calls this at startup. Work that had begun is found by its ids.
   * @returns how many there were
   */
  resolveLeft(): number {
    return this.#tables.run(
      'DELETE FROM operation WHERE status IS NULL AND runner <> ?',
      this.#runner,
    );
  }
}
