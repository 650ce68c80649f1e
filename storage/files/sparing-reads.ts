/**
 * Reads the files of a running server, and leaves it most of its disk. Reads go in small batches.
 * If a batch has missed the page cache, the next waits until the disk has been free for twice as
 * long as it was busy. The time of a read would not show that, because a limited disk answers at
 * once until the allowance is spent, and the server then has none.
 */
import { setTimeout as sleep } from 'node:timers/promises';

import { cloudDisk, diskMs, fetchedBytes, type DiskSpeed } from '../os/disk-reads.ts';
import { measureDisk } from './disk-speed.ts';
import type { FileHandle, FileLayer } from './file-layer.ts';

const shareOfDisk = 1 / 3;
const [batchReads, batchBytes] = [32, 1024 * 1024];

/** A reader that was late, for example on a busy processor, may make up for this much. */
const catchUpMs = 50;

/** A shorter wait costs less than measuring the disk, so it assumes a slow one. */
const unmeasuredMs = 1000;

/** A measurement may fall into a busy moment, so it is repeated each time the wait has grown so. */
const growthToMeasure = 4;

export class SparingReads {
  /** The same files. Only those that are opened for reading are slowed down. */
  readonly files: FileLayer;
  readonly #plain: FileLayer;
  /** The best that has been measured. */
  #speed: DiskSpeed | undefined;
  #measureAfterMs = unmeasuredMs;
  #batch = { reads: [] as Promise<unknown>[], bytes: 0, fetched: 0 };
  #turn: Promise<unknown> = Promise.resolve();
  #waitedMs = 0;
  /** When the reads so far have been paid for. */
  #dueMs = 0;

  constructor(files: FileLayer) {
    this.#plain = files;
    const open: FileLayer['open'] = async (path, mode, how) => {
      const file = await files.open(path, mode, how);
      return mode === 'read' && file.descriptor !== undefined ? this.#spared(file, path) : file;
    };
    // Only the real layer can make a scratch file. Any other has no disk to spare.
    this.files = files.openScratch === undefined ? files : { ...files, open };
  }

  /** Measures the disk of this file, unless the reads have done so. */
  async speedAt(path: string): Promise<DiskSpeed> {
    if (this.#speed === undefined) await this.#measure(path);
    return this.#speed ?? cloudDisk;
  }

  async #measure(path: string): Promise<void> {
    const found = await measureDisk(this.#plain, path);
    if (found === null) return;
    const { readsPerSecond, bytesPerSecond } = this.#speed ?? found;
    this.#speed = {
      readsPerSecond: Math.max(readsPerSecond, found.readsPerSecond),
      bytesPerSecond: Math.max(bytesPerSecond, found.bytesPerSecond),
    };
  }

  #spared(file: FileHandle, path: string): FileHandle {
    const read = file.read.bind(file);
    file.read = (buffer, offset, length, position) =>
      new Promise((resolve) => {
        this.#turn = this.#turn.then(async () => {
          const { reads, bytes } = this.#batch;
          if (reads.length >= batchReads || bytes >= batchBytes) await this.#endBatch(path);
          if (this.#batch.reads.length === 0) this.#batch.fetched = fetchedBytes();
          const reading = read(buffer, offset, length, position);
          this.#batch.reads.push(reading.catch(() => {}));
          this.#batch.bytes += length;
          return resolve(reading);
        });
      });
    return file;
  }

  async #endBatch(path: string): Promise<void> {
    const { reads, bytes: asked, fetched } = this.#batch;
    await Promise.all(reads);
    this.#batch = { reads: [], bytes: 0, fetched: 0 };
    const bytes = fetchedBytes() - fetched;
    if (bytes === 0) return;
    if (this.#waitedMs >= this.#measureAfterMs) {
      this.#measureAfterMs *= growthToMeasure;
      await this.#measure(path);
    }
    const disk = this.#speed ?? cloudDisk;
    const busyMs = diskMs({ requests: reads.length * Math.min(1, bytes / asked), bytes }, disk);
    const nowMs = performance.now();
    this.#dueMs = Math.max(this.#dueMs, nowMs - catchUpMs) + busyMs / shareOfDisk;
    const waitMs = this.#dueMs - nowMs;
    if (waitMs < 1) return;
    this.#waitedMs += waitMs;
    await sleep(waitMs);
  }
}
