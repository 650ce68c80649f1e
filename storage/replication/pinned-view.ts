/**
 * Shows an instance as it was at one cut, while it is being written (IMG-1). It keeps the state and
 * the snapshot, and returns only entries that no mutation has rewritten since. Copies, catching up
 * and proofs all read through it.
 */
import { setImmediate } from 'node:timers/promises';

import { fail, hasCode } from '../../core/errors.ts';
import type {
  DurableState,
  Instance,
  ReadOptions,
  SnapshotReader,
  SnapshotStorage,
} from '../contracts.ts';
import { lastIndexOf, type EntryBatch } from '../entry-batch.ts';
import type { ChangeTracker } from './change-tracker.ts';

/**
 * The size of a batch, except for a single larger entry. A reader processes a batch in one turn of
 * the event loop, and the process's appends wait for that. With the mebibyte that bulk work
 * otherwise reads, they would wait for milliseconds.
 */
const mostBatchBytes = 128 * 1024;

/**
 * Call it while nothing is being written, and close it when done. Its reads throw
 * `image.source-changed` once what they read was rewritten or dropped.
 */
export async function pinView(instance: Instance, since: ChangeTracker): Promise<Instance> {
  const held = await instance.snapshots.latest();
  return new PinnedView({ instance, since, held, state: instance.state() });
}

class PinnedView implements Instance {
  readonly snapshots: SnapshotStorage;
  readonly #of: Instance;
  readonly #since: ChangeTracker;
  readonly #held: SnapshotReader | null;
  readonly #state: DurableState;

  constructor(parts: {
    instance: Instance;
    since: ChangeTracker;
    held: SnapshotReader | null;
    state: DurableState;
  }) {
    this.#of = parts.instance;
    this.#since = parts.since;
    this.#held = parts.held;
    this.#state = parts.state;
    const { held } = parts;
    this.snapshots = {
      // The view closes it.
      latest: async () => held && { ...held, treePath: held.treePath, close: async () => {} },
      begin: () => Promise.reject(this.#readOnly('write snapshot of')),
      found: async () => [],
    };
  }

  get uris() {
    return this.#of.uris;
  }

  get timeFormat(): Instance['timeFormat'] {
    return this.#of.timeFormat;
  }

  get family() {
    return this.#of.family;
  }

  get warnings() {
    return this.#of.warnings;
  }

  get hazards() {
    return this.#of.hazards;
  }

  state(): DurableState {
    return this.#state;
  }

  async *read(from: bigint, to: bigint, options?: ReadOptions): AsyncGenerator<EntryBatch> {
    const maxBytes = Math.min(options?.maxBytes ?? mostBatchBytes, mostBatchBytes);
    try {
      for await (const batch of this.#of.read(from, to, { ...options, maxBytes })) {
        if (this.#since.hasRewritten(lastIndexOf(batch))) throw this.#changed();
        yield batch;
        await setImmediate();
      }
    } catch (error) {
      throw hasCode(error, 'log.out-of-range') ? this.#changed() : error;
    }
  }

  apply(): Promise<void> {
    return Promise.reject(this.#readOnly('change'));
  }

  async close(): Promise<void> {
    await this.#held?.close();
  }

  #changed(): Error {
    const { firstIndex, lastIndex } = this.#state;
    const actual = `entries of ${firstIndex}..${lastIndex} were rewritten or dropped since`;
    return fail('image.source-changed', { instance: this.uris.log, actual });
  }

  #readOnly(action: string): Error {
    return fail('instance.read-only', { action, instance: this.uris.log });
  }
}
