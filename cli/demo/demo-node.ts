/** A node of the demo: it appends its cluster's log through a storage host, and nothing else. */
import { setTimeout as delay } from 'node:timers/promises';

import { messageOf } from '../../core/errors.ts';
import type { OpenResponse, StorageHostClient } from '../../host/proto/gen/storage_host.ts';
import { batchOf, canonicalBytes } from '../../storage/entry-batch.ts';
import { called, demoEntry, dueIndex, term } from './demo-log.ts';

/** Between two appends. Eighteen nodes share two cores with everything else. */
const pauseMs = 400;

interface NodeOptions {
  readonly client: StorageHostClient;
  readonly replica: { readonly cluster: string; readonly member: string };
  /** When the demo began, in milliseconds since 1970. */
  readonly beganMs: number;
}

export class DemoNode {
  /** The last entry whose append the storage host has acknowledged. */
  acknowledged = 0n;
  /** Why it cannot write now; null while it can. */
  problem: string | null = 'it is starting';
  readonly #options: NodeOptions;
  readonly #running: Promise<void>;
  #isStopping = false;

  constructor(options: NodeOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      try {
        await this.#session();
      } catch (error) {
        this.problem = `it cannot write to its storage host: ${messageOf(error)}`;
        await delay(pauseMs);
      }
    }
  }

  async #session(): Promise<void> {
    const { client, replica, beganMs } = this.#options;
    const request = { replica, client: 'demo', protocolMajor: 1, opener: '', resumes: 0n };
    const { epoch, state } = await called<OpenResponse>((answer) => client.open(request, answer));
    let last = state?.lastIndex ?? 0n;
    // Writing the missing entries again would hide their loss from the final check.
    if (last < this.acknowledged) throw new Error(`entries after ${last} are lost`);
    while (!this.#isStopping) {
      const due = dueIndex(Date.now() - beganMs);
      if (due > last) {
        const mutation = this.#appending(last, due);
        await called((answer) =>
          client.writeOne({ replica, epoch, sequence: due, mutation }, answer),
        );
        last = due;
        this.acknowledged = due;
        this.problem = null;
      }
      await delay(pauseMs);
    }
  }

  /** Appends the entries `after + 1..last`. The first append also stores the term. */
  #appending(after: bigint, last: bigint) {
    const entries = Array.from({ length: Number(last - after) }, (_, i) =>
      demoEntry(this.#options.replica.cluster, after + 1n + BigInt(i)),
    );
    const first = { term, setAuxiliary: new Map<string, Buffer>(), removeAuxiliary: [] };
    return {
      truncate: undefined,
      entries: { after, canonical: canonicalBytes(batchOf(entries)) },
      metadata: after === 0n ? first : undefined,
    };
  }
}
