/**
 * Tracks background work in the order in which it was started. A failure is never ignored. Every
 * later wait throws it, so that nothing after it is made durable.
 */
export class WorkBehind {
  readonly #begun: Promise<void>[] = [];

  /** Adds work that is in progress; its failure is thrown by {@link atMost}. */
  add(work: Promise<void>): void {
    work.catch(() => {});
    this.#begun.push(work);
  }

  /** Waits until at most `left` are in progress; throws the first failure, each time. */
  async atMost(left: number): Promise<void> {
    while (this.#begun.length > left) {
      await this.#begun[0];
      void this.#begun.shift();
    }
  }

  /** Waits until all work has ended, successfully or not. Used when closing. */
  async ended(): Promise<void> {
    await Promise.allSettled(this.#begun);
  }
}
