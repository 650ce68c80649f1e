/**
 * One transaction of a bbolt file that a program is writing.
 *
 * bbolt reuses the pages of a transaction once the next one is committed, which may be within a
 * millisecond. An append replaces only the pages at the edge of a tree. Those are therefore read
 * without yielding to the event loop, and kept if the transaction id is unchanged afterwards. The
 * inner pages are read from the file later. They change only when the log is cut, and the reader
 * then finds its keys out of order.
 */
import { fstatSync, readSync } from 'node:fs';

import { hasCode } from '../../../../core/errors.ts';
import type { FileHandle, FileLayer } from '../../../files/file-layer.ts';
import { BoltFile } from './bolt-file.ts';
import { listedPages } from './freelist.ts';

const attempts = 100;

/** Opens the file for reading, without a lock. @throws Error if it changes during every attempt */
export async function openFrozen(
  files: FileLayer,
  path: string,
  withFreelist = false,
): Promise<FileHandle> {
  const handle = await files.open(path, 'read');
  try {
    return await frozenView(handle, path, withFreelist);
  } catch (error) {
    await handle.close();
    throw error;
  }
}

/**
 * The newest transaction of an open file. Closing the view closes the file.
 * @param withFreelist also keeps its list of free pages, which may have megabytes
 */
export async function frozenView(
  handle: FileHandle,
  path: string,
  withFreelist = false,
): Promise<FileHandle> {
  const { descriptor } = handle;
  if (descriptor === undefined) return handle;
  for (let attempt = 0; attempt < attempts; attempt += 1) {
    const frozen = new FrozenFile(handle, descriptor);
    const file = await BoltFile.of(frozen, path);
    await readEdges(file, withFreelist);
    const after = await BoltFile.of(new FrozenFile(handle, descriptor), path);
    if (after.meta.txid === file.meta.txid && after.hasInvalidMeta === file.hasInvalidMeta)
      return frozen.freeze();
  }
  throw new Error(`${path} changed during each of ${attempts} reads`);
}

/**
 * Reads the pages at the edges of the trees. Listing the buckets reads their left edges. Corruption
 * is ignored here, because the later reader finds real damage again.
 */
async function readEdges(file: BoltFile, withFreelist: boolean): Promise<void> {
  try {
    for (const bucket of (await file.buckets()).values()) await file.lastLeaf(bucket);
    const { freelist: page } = file.meta;
    if (page !== null && withFreelist)
      await listedPages(file, { page, pages: await file.pages.freelistPages(page) });
  } catch (error) {
    if (!hasCode(error, 'data.corrupt')) throw error;
  }
}

const readOnly = () => Promise.reject(new Error('the file is open for reading only'));

/**
 * Reads synchronously and keeps the bytes. After {@link freeze}, reads return the kept bytes
 * instead of the file's.
 */
class FrozenFile implements FileHandle {
  readonly write = readOnly;
  readonly truncate = readOnly;
  readonly sync = readOnly;
  readonly #file: FileHandle;
  readonly #descriptor: number;
  readonly #kept: { readonly position: number; readonly bytes: Uint8Array }[] = [];
  #isFrozen = false;

  constructor(file: FileHandle, descriptor: number) {
    this.#file = file;
    this.#descriptor = descriptor;
  }

  freeze(): this {
    this.#isFrozen = true;
    return this;
  }

  async read(
    buffer: Uint8Array,
    offset: number,
    length: number,
    position: number,
  ): Promise<number> {
    if (!this.#isFrozen) {
      const got = readSync(this.#descriptor, buffer, offset, length, position);
      const bytes = buffer.subarray(offset, offset + got);
      const isKept = this.#kept.some(
        (one) => one.position === position && Buffer.compare(one.bytes, bytes) === 0,
      );
      if (!isKept) this.#kept.push({ position, bytes: Buffer.from(bytes) });
      return got;
    }
    const got = await this.#file.read(buffer, offset, length, position);
    for (const { position: at, bytes } of this.#kept) {
      const [from, to] = [Math.max(position, at), Math.min(position + got, at + bytes.length)];
      if (from < to) buffer.set(bytes.subarray(from - at, to - at), offset + from - position);
    }
    return got;
  }

  async size(): Promise<number> {
    return fstatSync(this.#descriptor).size;
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}
