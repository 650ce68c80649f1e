/**
 * Frees the space of a log's removed beginning. RocksDB would keep it until later writes happen to
 * merge those tables. The compaction may rewrite the rest of the log, so it runs only if it frees
 * enough, and beside later writes. If it fails or is skipped, the next truncation covers its keys.
 */
import type RocksDb from '@salto-io/rocksdb';
import pLimit from 'p-limit';

/** Less is not worth a flush and its syncs. */
const minReclaimedBytes = 1024 * 1024;
/** At most this many bytes are rewritten for each one that is freed. */
const maxRewriteFactor = 4;

interface KeyRange {
  readonly gte: Buffer;
  readonly lte: Buffer;
}

/** A compaction occupies one of libuv's few threads, so the process runs one at a time. */
const turn = pLimit(1);

export class SpaceReclaimer {
  readonly #db: RocksDb;
  #running: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(db: RocksDb) {
    this.#db = db;
  }

  request({ removed, kept }: { readonly removed: KeyRange; readonly kept: KeyRange }): void {
    void this.#inTurn(async () => {
      const bytes = await this.#bytesOf(removed);
      if (bytes < minReclaimedBytes) return;
      if (bytes * maxRewriteFactor >= (await this.#bytesOf(kept))) await this.#compact(removed);
    });
  }

  /** The package can flush only by compacting keys that are in memory. */
  flush(recent: KeyRange): Promise<void> {
    return this.#inTurn(() => this.#compact(recent));
  }

  /** The database may be closed when this resolves. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#running;
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    return turn(() => (this.#isStopped ? undefined : (this.#running = work())));
  }

  #bytesOf({ gte, lte }: KeyRange): Promise<number> {
    return new Promise((resolve) => {
      this.#db.approximateSize(gte, lte, (error, bytes) => resolve(error ? 0 : bytes));
    });
  }

  #compact({ gte, lte }: KeyRange): Promise<void> {
    return new Promise((resolve) => this.#db.compactRange(gte, lte, () => resolve()));
  }
}
