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

export class SparingReads {
  /** The same files. Only those that are opened for reading are slowed down. */
  readonly files: FileLayer;
  readonly #plain: FileLayer;
  #speed: Promise<DiskSpeed> | undefined;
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

  /** Measured once, on the first file that is named. */
  speedAt(path: string): Promise<DiskSpeed> {
    return (this.#speed ??= measureDisk(this.#plain, path).then((speed) => speed ?? cloudDisk));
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
    const isMeasured = this.#speed !== undefined || this.#waitedMs >= unmeasuredMs;
    const disk = isMeasured ? await this.speedAt(path) : cloudDisk;
    const busyMs = diskMs({ requests: reads.length * Math.min(1, bytes / asked), bytes }, disk);
    const nowMs = performance.now();
    this.#dueMs = Math.max(this.#dueMs, nowMs - catchUpMs) + busyMs / shareOfDisk;
    const waitMs = this.#dueMs - nowMs;
    if (waitMs < 1) return;
    this.#waitedMs += waitMs;
    await sleep(waitMs);
  }
}
