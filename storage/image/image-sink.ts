/** Where the bytes of an image go: a file, written atomically, or a stream. */
import { randomBytes } from 'node:crypto';
import { basename, dirname, join } from 'node:path';
import type { Writable } from 'node:stream';

import { fail } from '../../core/errors.ts';
import { SyncBehind } from '../files/background-sync.ts';
import type { FileHandle, FileLayer, PathLock } from '../files/file-layer.ts';
import { StreamedFile } from '../files/streamed-file.ts';

/**
 * How much is written between two syncs. Some disks accept no writes during a sync, so a larger
 * sync would stall the export.
 */
const syncBehindBytes = 8 * 1024 * 1024;

export interface ImageSink {
  /** Takes the next bytes; the caller may reuse them when it resolves. */
  write(bytes: Uint8Array): Promise<void>;
  /** Makes the complete image durable and visible, where the sink can. */
  finish(): Promise<void>;
  /** Discards what was written; nothing is visible. */
  abort(): Promise<void>;
}

/**
 * Creates a sink that writes an image file. The file is written under a temporary name beside
 * `path`, fsynced and renamed. A crash leaves no file at `path`, and the next export to it removes
 * what was left.
 * @param options.isPublic lets other users read the file; by default only this process's user can
 * @throws `instance.not-empty` when something is at `path`, now or when the sink finishes
 */
export async function fileSink(
  files: FileLayer,
  path: string,
  options: { readonly isPublic?: boolean } = {},
): Promise<ImageSink> {
  await requireAbsent(files, path);
  await removeLeftovers(files, path);
  const temporary = `${path}.${randomBytes(6).toString('hex')}.partial`;
  const file = await files.open(temporary, 'create-exclusive', {
    direct: true,
    isPrivate: options.isPublic !== true,
  });
  const lock = await files.lock(temporary, 'exclusive');
  if ('holder' in lock) {
    await file.close();
    throw fail('instance.locked', { action: 'write', instance: path, holder: lock.holder });
  }
  return new FileSink({ files, path, temporary, file, lock });
}

async function requireAbsent(files: FileLayer, path: string): Promise<void> {
  const found = await files.stat(path);
  if (found === null) return;
  const what = {
    file: `a file of ${found.bytes} bytes`,
    directory: 'a directory',
    other: 'a link, a socket or a device',
  };
  const actual = `the path is ${what[found.kind]}`;
  throw fail('instance.not-empty', { action: 'write the image to', instance: path, actual });
}

/** Removes the temporary files of exports that died, whose lock nobody holds. */
async function removeLeftovers(files: FileLayer, path: string): Promise<void> {
  const prefix = `${basename(path)}.`;
  for (const name of await files.list(dirname(path))) {
    const middle = name.slice(prefix.length, -'.partial'.length);
    if (!name.startsWith(prefix) || !name.endsWith('.partial') || !/^[0-9a-f]{12}$/.test(middle)) {
      continue;
    }
    const leftover = join(dirname(path), name);
    const lock = await files.lock(leftover, 'exclusive');
    if ('holder' in lock) continue;
    await files.removeFile(leftover);
    await lock.release();
  }
}

interface FileSinkParts {
  readonly files: FileLayer;
  readonly path: string;
  readonly temporary: string;
  readonly file: FileHandle;
  readonly lock: PathLock;
}

class FileSink implements ImageSink {
  readonly #parts: FileSinkParts;
  readonly #stream: StreamedFile;
  readonly #behind: SyncBehind;
  #closed: Promise<void> | null = null;

  constructor(parts: FileSinkParts) {
    this.#parts = parts;
    this.#stream = new StreamedFile(parts.file);
    this.#behind = new SyncBehind(() => parts.file.sync(), { everyBytes: syncBehindBytes });
  }

  async write(bytes: Uint8Array): Promise<void> {
    await this.#stream.append(bytes);
    this.#behind.written(bytes.length);
  }

  async finish(): Promise<void> {
    const { files, path, temporary, file, lock } = this.#parts;
    await this.#stream.flush();
    await this.#stream.release();
    await this.#behind.running;
    await file.sync();
    await this.#close();
    await requireAbsent(files, path);
    await files.rename(temporary, path);
    await files.syncDirectory(dirname(path));
    await lock.release();
  }

  async abort(): Promise<void> {
    const { files, temporary, lock } = this.#parts;
    await this.#stream.release();
    await this.#behind.running?.catch(() => {});
    await this.#close().catch(() => {});
    try {
      await files.removeFile(temporary);
    } finally {
      await lock.release();
    }
  }

  /**
   * Closes only once, even if a failed finish is aborted, because the descriptor may have been
   * reused by then.
   */
  #close(): Promise<void> {
    return (this.#closed ??= this.#parts.file.close());
  }
}

/**
 * Creates a sink that writes to a stream such as stdout. `write` waits until the stream has taken
 * the bytes. The sink does not end the stream.
 */
export function streamSink(stream: Writable): ImageSink {
  return {
    write: (bytes) =>
      new Promise((resolve, reject) => {
        stream.write(bytes, (error) => (error ? reject(error) : resolve()));
      }),
    finish: async () => {},
    abort: async () => {},
  };
}
