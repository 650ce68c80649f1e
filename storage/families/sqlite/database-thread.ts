/**
 * Calls into a database's thread (engine-worker.ts), answered in order. Starting a thread takes
 * longer than opening and closing a database, and a migration opens one repeatedly. So a thread
 * whose database is closed waits a moment for the next one.
 */
import { Worker } from 'node:worker_threads';

import { assert, fail } from '../../../core/errors.ts';
import type { CallName, Calls, Reply } from './engine-messages.ts';

/** An idle thread keeps its memory. The two sides of a comparison are closed together. */
const mostIdle = 2;
const idleMs = 5000;

/** Each with the timer that ends it. */
const idle = new Map<Worker, NodeJS.Timeout>();

function takeWorker(): Worker {
  for (const [worker, timer] of idle) {
    clearTimeout(timer);
    idle.delete(worker);
    worker.ref();
    return worker;
  }
  const worker = new Worker(new URL('./engine-worker.js', import.meta.url), { name: 'sqlite' });
  const drop = () => idle.delete(worker);
  return worker.on('error', drop).on('exit', drop);
}

function keepWorker(worker: Worker): void {
  const end = () => {
    idle.delete(worker);
    void worker.terminate();
  };
  worker.unref();
  idle.set(worker, setTimeout(end, idleMs).unref());
}

interface Waiting {
  readonly resolve: (result: never) => void;
  readonly reject: (error: Error) => void;
}

/** A thread, from the opening of one database until {@link leave}. */
export class DatabaseThread {
  readonly #worker = takeWorker();
  readonly #file: string;
  readonly #waiting = new Map<number, Waiting>();
  #lastId = 0;
  #ended: Error | null = null;

  constructor(file: string) {
    this.#file = file;
    this.#worker.on('message', this.#settle).on('error', this.#end).on('exit', this.#exited);
  }

  /**
   * The database's files are closed when it resolves. If the thread cannot confirm that, it is
   * terminated, which closes them.
   */
  async leave(own: Calls['forget']['argument']): Promise<void> {
    const isClosed = await this.call('forget', own).catch(() => false);
    const isFree = isClosed && this.#waiting.size === 0 && this.#ended === null;
    this.#end(new Error('it is closed'));
    this.#worker.off('message', this.#settle).off('error', this.#end).off('exit', this.#exited);
    if (isFree && idle.size < mostIdle) keepWorker(this.#worker);
    else await this.#worker.terminate();
  }

  call<Name extends CallName>(
    name: Name,
    argument: Calls[Name]['argument'],
    transfer: ArrayBuffer[] = [],
  ): Promise<Calls[Name]['result']> {
    if (this.#ended !== null) return Promise.reject(this.#failure(this.#ended.message));
    this.#lastId += 1;
    const id = this.#lastId;
    this.#worker.postMessage({ id, name, argument }, transfer);
    return new Promise((resolve, reject) => this.#waiting.set(id, { resolve, reject }));
  }

  readonly #settle = (reply: Reply): void => {
    const waiting = this.#waiting.get(reply.id);
    assert(waiting !== undefined, 'the database answers each call once');
    this.#waiting.delete(reply.id);
    if ('result' in reply) waiting.resolve(reply.result as never);
    else waiting.reject(this.#failure(reply.failure.message, reply.failure));
  };

  readonly #end = (error: Error): void => {
    this.#ended ??= error;
    for (const waiting of this.#waiting.values()) waiting.reject(this.#failure(error.message));
    this.#waiting.clear();
  };

  readonly #exited = (): void => this.#end(new Error('its thread has ended'));

  #failure(reason: string, { corrupt }: { corrupt: boolean } = { corrupt: false }): Error {
    const file = this.#file;
    // SQLite reads an empty file, and another program's database, without complaint.
    const foreign = reason.startsWith('no such table');
    const cause = new Error(reason);
    if (corrupt || foreign) return fail('data.corrupt', { file, offset: 0, reason }, { cause });
    return fail('io.failed', { action: 'use database', path: file, reason }, { cause });
  }
}
