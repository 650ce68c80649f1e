/**
 * Lets the disk make bulk data durable while more is being written. The sync at the end then finds
 * little left, in the page cache and in the disk's own. One runs at a time, so a slow disk gets
 * fewer.
 */
export class SyncBehind {
  readonly #sync: () => Promise<void>;
  readonly #everyBytes: number;
  #unsyncedBytes = 0;
  #running: Promise<void> | null = null;
  #failure: { readonly error: unknown } | null = null;

  constructor(sync: () => Promise<void>, { everyBytes }: { readonly everyBytes: number }) {
    this.#sync = sync;
    this.#everyBytes = everyBytes;
  }

  /**
   * Await this before the final sync. A failed sync stays here, because the kernel reports a
   * failure only once, so a later sync would succeed (LOG-8).
   */
  get running(): Promise<void> | null {
    return this.#running;
  }

  /** @throws why a sync has failed, because the rest would be written for nothing */
  written(bytes: number): void {
    if (this.#failure !== null) throw this.#failure.error;
    this.#unsyncedBytes += bytes;
    if (this.#running !== null || this.#unsyncedBytes < this.#everyBytes) return;
    this.#unsyncedBytes = 0;
    this.#running = this.#sync().then(() => {
      this.#running = null;
    });
    this.#running.catch((error: unknown) => {
      this.#failure = { error };
    });
  }
}
