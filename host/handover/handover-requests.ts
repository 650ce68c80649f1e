/**
 * Processes that have a replica and are connected to the host, and who waits for them to give it. A
 * second process of a replica may be connected too: it waits for the end of the first.
 */

/** Of one replica. */
interface Keeper {
  readonly asks: Set<() => void>;
  /** The host has been waiting for the replica since then; null: it has not asked. */
  askedAt: string | null;
}

interface Waiting {
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

export class AskedProcesses {
  readonly #keepers = new Map<string, Keeper>();
  readonly #waiting = new Map<string, Set<Waiting>>();
  readonly #explain: (name: string, reason: string) => void;

  /** @param explain is told why a replica is with its process still */
  constructor(explain: (name: string, reason: string) => void) {
    this.#explain = explain;
  }

  isConnected(name: string): boolean {
    return this.#keepers.has(name);
  }

  isAwaited(name: string): boolean {
    return this.#waiting.has(name);
  }

  /** @returns to be called when the process has gone; it answers whether it was the last one */
  connected(name: string, ask: () => void): () => boolean {
    const keeper = this.#keepers.get(name) ?? { asks: new Set(), askedAt: null };
    this.#keepers.set(name, keeper);
    keeper.asks.add(ask);
    if (this.#waiting.has(name)) this.#ask(name);
    return () => {
      keeper.asks.delete(ask);
      if (keeper.asks.size > 0) return false;
      this.#keepers.delete(name);
      return true;
    };
  }

  /**
   * Asks the process, and resolves when the replica is given.
   * @throws the signal's reason; what {@link settle} is given
   */
  async given(name: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await new Promise<void>((resolve, reject) => {
      const waiting = this.#waiting.get(name) ?? new Set();
      const one = { resolve, reject };
      this.#waiting.set(name, waiting.add(one));
      signal.addEventListener('abort', () => {
        waiting.delete(one);
        // Its wait may have ended, and another have begun since.
        const isCurrent = this.#waiting.get(name) === waiting;
        if (isCurrent && waiting.size === 0) this.#waiting.delete(name);
        reject(signal.reason);
      });
      this.#ask(name);
    });
  }

  /** The process cannot give it yet, and will try again. @returns whether anybody waits for it */
  postpone(name: string, reason: string): boolean {
    if (!this.#waiting.has(name)) return false;
    this.#say(name, `it cannot hand it over yet, and retries automatically: ${reason}`);
    return true;
  }

  /** Ends all waits for a replica. @param error why the host does not have it; absent: it has it */
  settle(name: string, error?: unknown): void {
    const waiting = this.#waiting.get(name) ?? [];
    this.#waiting.delete(name);
    const keeper = this.#keepers.get(name);
    if (keeper !== undefined) keeper.askedAt = null;
    for (const { resolve, reject } of waiting) {
      if (error === undefined) resolve();
      else reject(error);
    }
  }

  #ask(name: string): void {
    this.#say(name, 'it hands it over when no snapshot is being written or sent');
    for (const ask of this.#keepers.get(name)?.asks ?? []) ask();
  }

  #say(name: string, why: string): void {
    const keeper = this.#keepers.get(name);
    if (keeper === undefined) return;
    keeper.askedAt ??= new Date().toISOString();
    this.#explain(
      name,
      `its process owns it, and the handover was requested at ${keeper.askedAt}: ${why}`,
    );
  }
}
