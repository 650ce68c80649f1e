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
