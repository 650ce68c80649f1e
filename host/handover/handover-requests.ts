/**
 * Tracks the connected processes that own a replica, and the callers that wait for a handover. A
 * second process of a replica may also be connected. It waits for the first to exit.
 */

/** The handover state of one replica. */
interface Keeper {
  readonly asks: Set<() => void>;
  /**
   * Since when the storage host has been waiting for the replica; null if it has not requested it.
   */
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

  /** @param explain receives the reason why a process still owns its replica */
  constructor(explain: (name: string, reason: string) => void) {
    this.#explain = explain;
  }

  isConnected(name: string): boolean {
    return this.#keepers.has(name);
  }

  isAwaited(name: string): boolean {
    return this.#waiting.has(name);
  }

  /**
   * @returns a function to call when the process has gone, which returns whether it was the last
   *   one
   */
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
   * Requests the replica from its process, and resolves when it has been handed over.
   * @throws the signal's reason; the error passed to {@link settle}
   */
  async given(name: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await new Promise<void>((resolve, reject) => {
      const waiting = this.#waiting.get(name) ?? new Set();
      const one = { resolve, reject };
      this.#waiting.set(name, waiting.add(one));
      signal.addEventListener('abort', () => {
        waiting.delete(one);
        // This wait may have ended, and another may have begun since.
        const isCurrent = this.#waiting.get(name) === waiting;
        if (isCurrent && waiting.size === 0) this.#waiting.delete(name);
        reject(signal.reason);
      });
      this.#ask(name);
    });
  }

  /** The process cannot hand over yet, and will retry. @returns whether any caller is waiting */
  postpone(name: string, reason: string): boolean {
    if (!this.#waiting.has(name)) return false;
    this.#say(name, `it cannot hand it over yet, and retries automatically: ${reason}`);
    return true;
  }

  /** Ends all waits for a replica. @param error why the handover failed; absent if it succeeded */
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
