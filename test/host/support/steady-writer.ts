/** A client that writes without end. */
import { setTimeout as delay } from 'node:timers/promises';

import type { StorageHostClient } from '../../../host/proto/gen/storage_host.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { appendMessage, openReplica, WriteStream } from './host-session.ts';

/** Appends one entry after the other, as long as it is not stopped. */
export class SteadyWriter {
  #stopped = false;
  readonly #client: StorageHostClient;
  readonly #member: string;
  readonly #pauseMs: number;
  last = 0n;
  readonly done: Promise<void>;

  /** Without `pauseMs` it never pauses. */
  constructor(client: StorageHostClient, member = 'n1', { pauseMs = 0 } = {}) {
    this.#client = client;
    this.#member = member;
    this.#pauseMs = pauseMs;
    this.done = this.#run();
    // It fails when its host is killed, before anybody waits for it.
    this.done.catch(() => {});
  }

  async stop(): Promise<bigint> {
    this.#stopped = true;
    await this.done;
    return this.last;
  }

  async #run(): Promise<void> {
    const { epoch, state } = await openReplica(this.#client, this.#member);
    this.last = state?.lastIndex ?? 0n;
    const stream = new WriteStream(this.#client, this.#member, epoch);
    while (!this.#stopped) {
      const next = this.last + 1n;
      await stream.until(stream.send(appendMessage(this.last, entriesOf(next, next))));
      this.last = next;
      if (this.#pauseMs > 0) await delay(this.#pauseMs);
    }
    const error = await stream.end();
    if (error !== null) throw error;
  }
}
