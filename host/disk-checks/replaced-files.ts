/**
 * Finds out whether an open instance still writes to the files at its location (CUT-11). After a
 * directory was wiped, restored or unmounted, writes and reads through open descriptors keep
 * succeeding, but none of the writes survives a restart.
 */
import { lstatSync, readdirSync, readlinkSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';

import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { realLocation } from '../../storage/binding/locations/missing-storage.ts';
import type { Instance } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { isErrno } from '../../storage/files/durable-files.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { identityOf } from '../../storage/files/path-identity.ts';

interface Where {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
}

/** Each blocks for some microseconds, and the writers of all replicas wait meanwhile. */
const descriptorsAtOnce = 128;

/** Device and inode of the first directory. They are compared only while the instance is open. */
const opened = new WeakMap<Instance, { readonly path: string; readonly identity: string }>();

/**
 * Remembers the first directory of an instance that was just opened. It holds the log; the files of
 * other directories are opened by their paths each time.
 */
export async function noteDirectory(where: Where, instance: Instance): Promise<void> {
  const [path] = ownPaths(where.families, instance.uris);
  if (path === undefined) return;
  // A failing disk shows in the instance's own operations, which know what to do about it.
  const identity = await identityOf(where.files, path).catch(() => null);
  if (identity !== null) opened.set(instance, { path, identity });
}

/** Describes the problem if the directory is not the one that was opened; null if it is. */
export async function replacedFiles({ files }: Where, instance: Instance): Promise<string | null> {
  const noted = opened.get(instance);
  if (noted === undefined || noted.identity === (await identityOf(files, noted.path))) return null;
  return `${noted.path} was removed, replaced or unmounted while the storage host had it open`;
}

/**
 * Describes a file of the instance that is open for writing but unlinked; null if there is none. An
 * engine may delete a file just before closing it, so check twice.
 */
export async function unlinkedFile(where: Where, instance: Instance): Promise<string | null> {
  const paths = ownPaths(where.families, instance.uris);
  const directories = await Promise.all(paths.map((path) => realLocation(where.files, path)));
  for (const [i, descriptor] of readdirSync('/proc/self/fd').entries()) {
    if ((i + 1) % descriptorsAtOnce === 0) await setImmediate();
    const path = unlinkedPath(`/proc/self/fd/${descriptor}`);
    if (path === null || !directories.some((one) => path.startsWith(`${one}/`))) continue;
    return `${path} was removed or replaced while the storage host had it open`;
  }
  return null;
}

/** proc(5): the link's permissions are those of the descriptor, and its text gets a suffix. */
function unlinkedPath(link: string): string | null {
  const suffix = ' (deleted)';
  try {
    const text = readlinkSync(link);
    const isWritten = text.endsWith(suffix) && (lstatSync(link).mode & 0o200) !== 0;
    return isWritten ? text.slice(0, -suffix.length) : null;
  } catch (error) {
    // It was closed after it was listed.
    if (isErrno(error, 'ENOENT')) return null;
    throw error;
  }
}
