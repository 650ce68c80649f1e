/** Measures trees of files that a running program may be changing. */
import { join } from 'node:path';

import { isErrno } from './durable-files.ts';
import type { FileLayer, FileStat } from './file-layer.ts';

/**
 * The disk space of all files at and below `paths`, as `du` counts it. bbolt grows its file in
 * steps of up to 16 MiB, which take no space until they are written.
 */
export async function allocatedBytes(files: FileLayer, paths: readonly string[]): Promise<number> {
  let bytes = 0;
  for await (const stat of statsBelow(files, paths)) {
    if (stat.kind === 'file') bytes += stat.allocatedBytes ?? stat.bytes;
  }
  return bytes;
}

/** Counts exactly as one run of `du` does: directories too, and no file a second time. */
export class DiskUsage {
  /** The paths that this user may not read, and that are missing from the counts. */
  readonly denied: string[] = [];
  readonly #files: FileLayer;
  readonly #seen = new Set<string>();

  constructor(files: FileLayer) {
    this.#files = files;
  }

  /** The bytes at and below `path` that no earlier call has counted. */
  async count(path: string): Promise<number> {
    let bytes = 0;
    try {
      const stat = await this.#files.stat(path);
      if (stat === null || this.#seen.has(`${stat.device}:${stat.inode}`)) return 0;
      this.#seen.add(`${stat.device}:${stat.inode}`);
      bytes = stat.allocatedBytes ?? stat.bytes;
      for (const name of stat.kind === 'directory' ? await listOrGone(this.#files, path) : [])
        bytes += await this.count(join(path, name));
    } catch (error) {
      if (!isErrno(error, 'EACCES')) throw error;
      this.denied.push(path);
    }
    return bytes;
  }
}

export async function* statsBelow(
  files: FileLayer,
  paths: readonly string[],
): AsyncGenerator<FileStat> {
  for (const path of paths) {
    const stat = await files.stat(path);
    if (stat !== null) yield stat;
    if (stat?.kind !== 'directory') continue;
    const below = (await listOrGone(files, path)).map((name) => join(path, name));
    yield* statsBelow(files, below);
  }
}

/** A running replica removes directories meanwhile. */
async function listOrGone(files: FileLayer, path: string): Promise<string[]> {
  try {
    return await files.list(path);
  } catch (error) {
    if (isErrno(error, 'ENOENT')) return [];
    throw error;
  }
}
