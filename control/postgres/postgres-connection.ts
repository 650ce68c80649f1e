/**
 * Blocking calls to PostgreSQL. `pg` is asynchronous and SQLite is not, so `pg` runs in a thread of
 * its own, and the store's tables use both databases with the same code.
 */
import { MessageChannel, receiveMessageOnPort, Worker } from 'node:worker_threads';

import { fail, hasCode } from '../../core/errors.ts';
import { postgresPlace, type PostgresConfig } from '../../schemas/control-config.ts';
import type { Value } from '../store/store-database.ts';
import {
  statementMs,
  type PostgresReply,
  type PostgresRequest,
  type PostgresResult,
  type PostgresThreadData,
} from './postgres-messages.ts';

/** After a connection is lost, a call tries this long to get a new one. */
const reconnectMs = 5_000;

/** The pause between two attempts. Calls that have queued up fail at once during it. */
const pauseMs = 250;

/** The thread ends every call sooner, unless it has died. */
const silentMs = 3 * statementMs;

export class PostgresConnection {
  readonly place: string;
  readonly #config: PostgresConfig;
  #thread: (PostgresThreadData & { readonly worker: Worker }) | null = null;
  #isConnected = false;
  #lastFailure: { readonly at: number; readonly error: unknown } | null = null;

  constructor(config: PostgresConfig) {
    this.#config = config;
    this.place = postgresPlace(config);
  }

  /**
   * Runs `work` on a connection, and again on a new one if that is lost meanwhile.
   * @throws `store.unavailable`
   */
  withRetries<Result>(work: () => Result): Result {
    const failure = this.#lastFailure;
    if (failure !== null && performance.now() - failure.at < pauseMs) throw failure.error;
    let until: number | null = null;
    for (;;) {
      let wasConnected = false;
      try {
        if (!this.#isConnected) this.#call({ kind: 'connect' });
        wasConnected = true;
        this.#isConnected = true;
        return work();
      } catch (error) {
        if (!hasCode(error, 'store.unavailable')) throw error;
        until ??= performance.now() + (wasConnected ? reconnectMs : 0);
        if (performance.now() >= until) {
          this.#lastFailure = { at: performance.now(), error };
          throw error;
        }
        if (!wasConnected) Atomics.wait(counter(), 0, 0, pauseMs);
      }
    }
  }

  /** @throws `store.unavailable`; Error if the server refuses the statement */
  query(sql: string, values: readonly Value[] = []): PostgresResult {
    return this.#call({ kind: 'query', sql, values });
  }

  get isConnected(): boolean {
    return this.#isConnected;
  }

  close(): void {
    if (this.#isConnected) this.#call({ kind: 'close' });
    this.#isConnected = false;
    this.#endThread();
  }

  #call(request: PostgresRequest): PostgresResult {
    const { port, replies } = (this.#thread ??= startThread(this.#config));
    const before = Atomics.load(replies, 0);
    port.postMessage(request, []);
    // The notification of the previous reply may arrive late.
    while (Atomics.load(replies, 0) === before) {
      if (Atomics.wait(replies, 0, before, silentMs) === 'timed-out') break;
    }
    const reply = receiveMessageOnPort(port)?.message as PostgresReply | undefined;
    if (reply !== undefined && 'rows' in reply) return reply;
    if (reply === undefined) this.#endThread();
    else if (!reply.isLost) throw new Error(reply.failure);
    this.#isConnected = false;
    const reason = reply?.failure ?? 'the driver does not respond';
    throw fail('store.unavailable', { place: this.place, reason });
  }

  #endThread(): void {
    void this.#thread?.worker.terminate();
    this.#thread = null;
  }
}

function startThread(config: PostgresConfig) {
  const { port1, port2 } = new MessageChannel();
  const replies = counter();
  const workerData: PostgresThreadData = { config, port: port2, replies };
  const file = new URL('./postgres-thread.js', import.meta.url);
  const worker = new Worker(file, { name: 'postgres', workerData, transferList: [port2] });
  // The call that waits for it times out, and starts another.
  worker.on('error', () => {});
  return { config, port: port1, replies, worker };
}

function counter(): Int32Array {
  return new Int32Array(new SharedArrayBuffer(4));
}
