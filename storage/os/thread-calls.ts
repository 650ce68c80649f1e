/** Calls into a worker thread that answers each message once, with the message's `id`. */
import type { Worker } from 'node:worker_threads';

import { assert } from '../../core/errors.ts';

type Reply<Failure> =
  | { readonly id: number; readonly result: unknown }
  | { readonly id: number; readonly failure: Failure };

/** The errors that callers get. */
interface CallErrors<Failure> {
  /** For a failure that the thread has reported. */
  readonly reported: (failure: Failure) => Error;
  /** For a call that the thread will not answer. */
  readonly unanswered: (cause: Error) => Error;
}

interface Waiting {
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: Error) => void;
}

export class ThreadCalls<Request extends object, Failure> {
  readonly #worker: Worker;
  readonly #errors: CallErrors<Failure>;
  readonly #waiting = new Map<number, Waiting>();
  #lastId = 0;
  #ended: Error | null = null;

  constructor(worker: Worker, errors: CallErrors<Failure>) {
    this.#worker = worker;
    this.#errors = errors;
    worker.on('message', this.#settle).on('error', this.#end).on('exit', this.#exited);
  }

  get hasEnded(): boolean {
    return this.#ended !== null;
  }

  /** Whether the thread runs, and has answered every call. */
  get isIdle(): boolean {
    return !this.hasEnded && this.#waiting.size === 0;
  }

  call(request: Request, transfer: ArrayBuffer[] = []): Promise<unknown> {
    if (this.#ended !== null) return Promise.reject(this.#errors.unanswered(this.#ended));
    const id = ++this.#lastId;
    this.#worker.postMessage({ id, ...request }, transfer);
    return new Promise((resolve, reject) => this.#waiting.set(id, { resolve, reject }));
  }

  /** Fails the waiting calls and all later ones, and leaves the thread to its next user. */
  detach(): void {
    this.#end(new Error('it is closed'));
    this.#worker.off('message', this.#settle).off('error', this.#end).off('exit', this.#exited);
  }

  /** Fails the waiting calls and all later ones, and ends the thread. */
  async terminate(): Promise<void> {
    this.#end(new Error('it is closed'));
    await this.#worker.terminate();
  }

  readonly #settle = (reply: Reply<Failure>): void => {
    if (this.hasEnded) return;
    const waiting = this.#waiting.get(reply.id);
    assert(waiting !== undefined, 'a thread answers each call once');
    this.#waiting.delete(reply.id);
    if ('result' in reply) waiting.resolve(reply.result);
    else waiting.reject(this.#errors.reported(reply.failure));
  };

  readonly #end = (cause: Error): void => {
    this.#ended ??= cause;
    for (const { reject } of this.#waiting.values()) reject(this.#errors.unanswered(cause));
    this.#waiting.clear();
  };

  readonly #exited = (): void => this.#end(new Error('its thread has ended'));
}
