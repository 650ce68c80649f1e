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

import { fail, QuorumshiftError } from '../../core/errors.ts';
import { postgresPlace, postgresSchema } from '../../schemas/control-config.ts';
import { ThreadCalls } from '../../storage/os/thread-calls.ts';
import { markedPostgres } from '../postgres/postgres-marker.ts';
import {
  tableNames,
  type StoreFailure,
  type StoreOptions,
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
  const calls = startThread({ controlDir, postgres, create, isMoving, runner: randomUUID() });
  try {
    await calls.call({ table: 'store', call: 'open', args: [] });
  } catch (error) {
    await calls.terminate();
    throw error;
  }
  const tables = Object.fromEntries(tableNames.map((name) => [name, tableOf(calls, name)]));
  const about = { controlDir, place: placeOf(options), isShared: postgres !== null };
  return { ...(tables as ControlStore), ...about, close: () => close(calls) };
}

function placeOf({ controlDir, postgres }: StoreOptions): string {
  return postgres == null ? controlDir : postgresPlace(postgres);
}

type StoreCalls = ThreadCalls<Omit<StoreRequest, 'id'>, StoreFailure>;

function startThread(workerData: StoreThreadData): StoreCalls {
  const file = new URL('./store-thread.js', import.meta.url);
  const path = placeOf(workerData);
  const failed = (cause: Error) =>
    fail('io.failed', { action: 'use control store', path, reason: cause.message }, { cause });
  return new ThreadCalls(new Worker(file, { name: 'control-store', workerData }), {
    reported: ({ message, known }) =>
      known === null ? failed(new Error(message)) : new QuorumshiftError(known.code, known.details),
    unanswered: failed,
  });
}

function tableOf(calls: StoreCalls, table: keyof Tables): unknown {
  const get = (_target: object, call: string) =>
    // An object with a `then` would be mistaken for a promise.
    call === 'then' ? undefined : (...args: unknown[]) => calls.call({ table, call, args });
  return new Proxy({}, { get });
}

/** Waits for earlier calls. libsql closes the database's files only once its thread is gone. */
async function close(calls: StoreCalls): Promise<void> {
  if (calls.hasEnded) return;
  await calls.call({ table: 'store', call: 'close', args: [] });
  await calls.terminate();
}
