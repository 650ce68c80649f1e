/**
 * The control plane's own store: pinned configurations, the inventory, the audit log, API tokens,
 * results of idempotent requests, notifications and schedules. It is one database, SQLite or
 * PostgreSQL, used from a thread of its own, so the caller waits neither for a commit nor for the
 * lock of another process.
 *
 * Every change is durable when its promise resolves. Calls run in the order in which they are made.
 * Several processes may have the store open.
 */
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';

import { assert, fail, QuorumshiftError } from '../../core/errors.ts';
import { postgresPlace, postgresSchema } from '../../schemas/control-config.ts';
import { markedPostgres } from '../postgres/postgres-marker.ts';
import {
  tableNames,
  type StoreFailure,
  type StoreOptions,
  type StoreReply,
  type StoreRequest,
  type StoreThreadData,
  type Tables,
} from './store-messages.ts';

type Asynchronous<Table> = {
  readonly [Name in keyof Table]: Table[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Promise<Result>
    : never;
};

/** The table groups by name. Each has the methods of its class, made asynchronous. */
export type ControlStore = {
  readonly [Name in keyof Tables]: Asynchronous<Tables[Name]>;
} & {
  readonly controlDir: string;
  /** The directory, or PostgreSQL's URL, for messages. */
  readonly place: string;
  /** Whether processes of other machines may use it. */
  readonly isShared: boolean;
  close(): Promise<void>;
};

/** @throws `store.unusable`, `store.unavailable`, `store.moved`, `store.not-moved`, `io.failed` */
export async function openControlStore(options: StoreOptions): Promise<ControlStore> {
  const { controlDir, postgres = null, create = true, isMoving = false } = options;
  const file = join(controlDir, 'control.db');
  const place = postgres === null && !existsSync(file) ? markedPostgres(controlDir) : null;
  if (place !== null) throw fail('store.moved', { file, place });
  if ((isMoving || (postgres === null && !create)) && !existsSync(file)) {
    throw fail('store.unusable', { file, reason: 'it does not exist' });
  }
  if (postgres !== null && !postgresSchema.safeParse(postgres).success) {
    const reason = 'its URL is invalid, or contains a password';
    throw fail('store.unusable', { file: 'in PostgreSQL', reason });
  }
  const calls = new StoreCalls({ controlDir, postgres, create, isMoving, runner: randomUUID() });
  try {
    await calls.call('store', 'open', []);
  } catch (error) {
    await calls.end();
    throw error;
  }
  const tables = Object.fromEntries(tableNames.map((name) => [name, calls.table(name)]));
  const about = { controlDir, place: placeOf(options), isShared: postgres !== null };
  return { ...(tables as ControlStore), ...about, close: () => calls.close() };
}

function placeOf({ controlDir, postgres }: StoreOptions): string {
  return postgres == null ? controlDir : postgresPlace(postgres);
}

interface Waiting {
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: Error) => void;
}

/** Calls into the thread, answered in order. */
class StoreCalls {
  readonly #thread: Worker;
  readonly #place: string;
  readonly #waiting = new Map<number, Waiting>();
  #lastId = 0;
  #ended: Error | null = null;

  constructor(workerData: StoreThreadData) {
    this.#place = placeOf(workerData);
    const file = new URL('./store-thread.js', import.meta.url);
    this.#thread = new Worker(file, { name: 'control-store', workerData });
    this.#thread.on('message', (reply: StoreReply) => this.#settle(reply));
    this.#thread.on('error', (error) => this.#end(error));
    this.#thread.on('exit', () => this.#end(new Error('its thread has ended')));
  }

  table(table: keyof Tables): unknown {
    return new Proxy(
      {},
      {
        get: (_target, call) =>
          // An object with a `then` would be mistaken for a promise.
          call === 'then'
            ? undefined
            : (...args: unknown[]) => this.call(table, String(call), args),
      },
    );
  }

  call(table: StoreRequest['table'], call: string, args: readonly unknown[]): Promise<unknown> {
    if (this.#ended !== null) return Promise.reject(this.#failure(this.#ended));
    this.#lastId += 1;
    const id = this.#lastId;
    const request: StoreRequest = { id, table, call, args };
    this.#thread.postMessage(request, []);
    return new Promise((resolve, reject) => this.#waiting.set(id, { resolve, reject }));
  }

  /** Waits for earlier calls to finish. */
  async close(): Promise<void> {
    if (this.#ended !== null) return;
    await this.call('store', 'close', []);
    await this.end();
  }

  /** libsql closes the database's files only once its thread is gone. */
  async end(): Promise<void> {
    this.#end(new Error('it is closed'));
    await this.#thread.terminate();
  }

  #settle(reply: StoreReply): void {
    const waiting = this.#waiting.get(reply.id);
    assert(waiting !== undefined, 'the store answers each call once');
    this.#waiting.delete(reply.id);
    if ('result' in reply) waiting.resolve(reply.result);
    else waiting.reject(this.#asError(reply.failure));
  }

  #end(error: Error): void {
    this.#ended ??= error;
    for (const waiting of this.#waiting.values()) waiting.reject(this.#failure(error));
    this.#waiting.clear();
  }

  #asError({ message, known }: StoreFailure): Error {
    if (known !== null) return new QuorumshiftError(known.code, known.details);
    return this.#failure(new Error(message));
  }

  #failure(cause: Error): Error {
    const details = { action: 'use control store', path: this.#place, reason: cause.message };
    return fail('io.failed', details, { cause });
  }
}
