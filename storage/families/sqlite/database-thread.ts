/**
 * Calls into a database's thread (engine-worker.ts), answered in order. Starting a thread takes
 * longer than opening and closing a database, and a migration opens one repeatedly. So a thread
 * whose database is closed waits a moment for the next one.
 */
import { Worker } from 'node:worker_threads';

import { fail } from '../../../core/errors.ts';
import { ThreadCalls } from '../../os/thread-calls.ts';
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

type Failure = Extract<Reply, { failure: unknown }>['failure'];

/** A thread, from the opening of one database until {@link leave}. */
export class DatabaseThread {
  readonly #worker = takeWorker();
  readonly #calls: ThreadCalls<{ name: CallName; argument: unknown }, Failure>;

  constructor(file: string) {
    this.#calls = new ThreadCalls(this.#worker, {
      reported: (failure) => errorOf(file, failure),
      unanswered: ({ message }) => errorOf(file, { message, corrupt: false }),
    });
  }

  /**
   * The database's files are closed when it resolves. If the thread cannot confirm that, it is
   * terminated, which closes them.
   */
  async leave(own: Calls['forget']['argument']): Promise<void> {
    const isClosed = await this.call('forget', own).catch(() => false);
    if (!isClosed || !this.#calls.isIdle || idle.size >= mostIdle) return this.#calls.terminate();
    this.#calls.detach();
    keepWorker(this.#worker);
  }

  call<Name extends CallName>(
    name: Name,
    argument: Calls[Name]['argument'],
    transfer: ArrayBuffer[] = [],
  ): Promise<Calls[Name]['result']> {
    return this.#calls.call({ name, argument }, transfer) as Promise<Calls[Name]['result']>;
  }
}

function errorOf(file: string, { message: reason, corrupt }: Failure): Error {
  // SQLite reads an empty file, and another program's database, without complaint.
  const foreign = reason.startsWith('no such table');
  const cause = new Error(reason);
  if (corrupt || foreign) return fail('data.corrupt', { file, offset: 0, reason }, { cause });
  return fail('io.failed', { action: 'use database', path: file, reason }, { cause });
}
