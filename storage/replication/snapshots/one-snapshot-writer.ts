/**
 * Lets one snapshot be written at a time. Beginning the next one aborts the one that is being
 * written. A snapshot that is being prepared cannot be aborted this way, so the next one waits
 * until it is published or aborted.
 */
import { fail } from '../../../core/errors.ts';

export class SnapshotTurn {
  readonly #instance: string;
  /** Rejects the pending read of bytes. */
  #refuse: (cause: unknown) => void = () => {};
  #underWay: Promise<unknown> = Promise.resolve();
  #lost: Error | null = null;
  #isPreparing = false;

  /** @param instance for messages */
  constructor(instance: string) {
    this.#instance = instance;
  }

  /** @throws `instance.closed`, or the given cause, after the snapshot was ended */
  async run<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#lost !== null) throw this.#lost;
    const worked = work();
    this.#underWay = worked.catch(() => {});
    return worked;
  }

  /** The last operation of the snapshot: it cannot be aborted from then on. */
  async prepare<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#isPreparing = this.#lost === null;
    try {
      return await this.run(work);
    } catch (error) {
      this.#isPreparing = false;
      throw error;
    }
  }

  /** Passes the bytes on until the snapshot is ended, even if their source does not answer. */
  async *until(
    bytes: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  ): AsyncGenerator<Uint8Array> {
    const given =
      Symbol.asyncIterator in bytes ? bytes[Symbol.asyncIterator]() : bytes[Symbol.iterator]();
    for (;;) {
      const next = await new Promise<IteratorResult<Uint8Array, unknown>>((give, refuse) => {
        if (this.#lost !== null) throw this.#lost;
        this.#refuse = refuse;
        Promise.resolve(given.next()).then(give, refuse);
      });
      if (next.done === true) return;
      yield next.value;
    }
  }

  /** The snapshot has ended. */
  lose(cause: Error): void {
    this.#lost ??= cause;
    this.#refuse(this.#lost);
  }

  /** False if it cannot be ended; otherwise true, when its operations have returned. */
  async take(): Promise<boolean> {
    if (this.#isPreparing) return false;
    const action = 'continue an earlier snapshot in';
    this.lose(fail('instance.closed', { action, instance: this.#instance }));
    await this.#underWay;
    return true;
  }
}
