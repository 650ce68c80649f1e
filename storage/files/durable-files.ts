/** Durable file operations composed of the file layer's; used wherever state is written. */
import { dirname, join } from 'node:path';

import { fail } from '../../core/errors.ts';
import type { FileHandle, FileLayer } from './file-layer.ts';

/** Whether `error` is Node's error with this `code`. */
export function isErrno(error: unknown, code: string): boolean {
  return error instanceof Error && 'code' in error && error.code === code;
}

/**
 * The whole file, or null when there is none.
 * @throws `data.corrupt` when larger than `maxBytes`, because a length is bounded before it is
 *   trusted
 */
export async function readWhole(
  files: FileLayer,
  path: string,
  maxBytes: number,
): Promise<Buffer | null> {
  const file = await openIfThere(files, path);
  if (file === null) return null;
  try {
    // Use the size of the opened file, because another file may take its name meanwhile.
    const size = await file.size();
    if (size > maxBytes) {
      throw fail('data.corrupt', {
        file: path,
        offset: maxBytes,
        reason: `it has ${size} bytes, and the limit is ${maxBytes}`,
      });
    }
    const bytes = Buffer.alloc(size);
    let filled = 0;
    while (filled < bytes.length) {
      const got = await file.read(bytes, filled, bytes.length - filled, filled);
      if (got === 0) break;
      filled += got;
    }
    return bytes.subarray(0, filled);
  } finally {
    await file.close();
  }
}

async function openIfThere(files: FileLayer, path: string): Promise<FileHandle | null> {
  try {
    return await files.open(path, 'read');
  } catch (error) {
    if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return null;
    throw error;
  }
}

/**
 * Replaces the file by `bytes`: temporary file beside it, fsync, rename, fsync of the directory. A
 * crash leaves the old or the new content, whole.
 */
export async function writeDurably(
  files: FileLayer,
  path: string,
  bytes: Uint8Array,
): Promise<void> {
  await replaceDurably(files, { path, temporary: `${path}.tmp` }, bytes);
}

/**
 * {@link writeDurably} through a temporary file of this name, in the same directory. A leftover
 * from a kill is overwritten, so temporary files never accumulate.
 */
export async function replaceDurably(
  files: FileLayer,
  { path, temporary }: { readonly path: string; readonly temporary: string },
  bytes: Uint8Array,
): Promise<void> {
  await writeSynced(files, temporary, bytes);
  await files.rename(temporary, path);
  await files.syncDirectory(dirname(path));
}

/** Creates or overwrites a file. Its bytes are then durable, but its name is not yet. */
export async function writeSynced(
  files: FileLayer,
  path: string,
  bytes: Uint8Array,
): Promise<void> {
  const file = await files.open(path, 'create');
  try {
    await file.write(bytes, 0);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Removes the file, if it is there. Durable when resolved. */
export async function removeDurably(files: FileLayer, path: string): Promise<void> {
  // An earlier process that removed it may have been killed before the sync.
  if ((await files.stat(path)) !== null) await files.removeFile(path);
  await files.syncDirectory(dirname(path));
}

/** Makes the directory and missing parents, each durable in its parent. */
export async function makeDirectories(files: FileLayer, path: string): Promise<void> {
  const stat = await files.stat(path);
  const parent = dirname(path);
  // Its creator may have been killed before this sync. Its ancestors were synced before.
  if (stat?.kind === 'directory') return files.syncDirectory(parent);
  if (parent !== path) await makeDirectories(files, parent);
  try {
    await files.makeDirectory(path);
  } catch (error) {
    const present = isErrno(error, 'EEXIST') ? await files.stat(await files.realPath(path)) : null;
    if (present?.kind !== 'directory') throw error;
  }
  await files.syncDirectory(parent);
}

/** For a directory that exists: its creator may have been killed before this sync. */
export async function syncName(files: FileLayer, path: string): Promise<void> {
  await files.syncDirectory(dirname(path)).catch((error: unknown) => {
    // No attempt can have succeeded in a parent that is private or read-only.
    if (!['EACCES', 'EROFS', 'EINVAL'].some((code) => isErrno(error, code))) throw error;
  });
}

/**
 * Removes the file or tree, if there; not durable before its parent is synced. A concurrent removal
 * by another process is not an error.
 */
export async function removeTree(files: FileLayer, path: string): Promise<void> {
  const stat = await files.stat(path);
  if (stat === null) return;
  try {
    if (stat.kind !== 'directory') return await files.removeFile(path);
    for (const name of await files.list(path)) await removeTree(files, join(path, name));
    await files.removeDirectory(path);
  } catch (error) {
    if (!isErrno(error, 'ENOENT')) throw error;
  }
}
