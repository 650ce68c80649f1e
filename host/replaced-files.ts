/**
 * Finds out whether an open instance still writes to the files at its location (CUT-11). After a
 * directory was wiped, restored or unmounted, writes and reads through open descriptors go on
 * succeeding, and nothing of them survives a restart.
 */
import { lstatSync, readdirSync, readlinkSync } from 'node:fs';

import { realLocation } from '../storage/binding/missing-storage.ts';
import { ownPaths } from '../storage/binding/parking.ts';
import type { Instance } from '../storage/contracts.ts';
import type { FamilyRegistry } from '../storage/family-registry.ts';
import type { FileLayer } from '../storage/file-layer.ts';
import { isErrno } from '../storage/files.ts';

interface Where {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
}

/** Device and inode by path. They are compared only while the instance is open. */
const opened = new WeakMap<Instance, ReadonlyMap<string, string | null>>();

/** Remembers the directories of an instance that was just opened. */
export async function noteDirectories(where: Where, instance: Instance): Promise<void> {
  const identities = new Map<string, string | null>();
  for (const path of ownPaths(where.families, instance.uris)) {
    // A failing disk shows in the instance's own operations, which know what to do about it.
    identities.set(path, await identityOf(where.files, path).catch(() => null));
  }
  opened.set(instance, identities);
}

/** The directory that is not the one that was opened, in words; null if all of them are. */
export async function replacedFiles({ files }: Where, instance: Instance): Promise<string | null> {
  for (const [path, identity] of opened.get(instance) ?? []) {
    if (identity === null || identity === (await identityOf(files, path))) continue;
    return `${path} was removed, replaced or unmounted while the storage host had it open`;
  }
  return null;
}

/**
 * A file of the instance that is open for writing and has no name any more, in words; null if
 * there is none. An engine may delete a file a moment before it closes it: ask twice. It blocks for
 * some microseconds for each descriptor of the process.
 */
export async function unlinkedFile(where: Where, instance: Instance): Promise<string | null> {
  const paths = ownPaths(where.families, instance.uris);
  const directories = await Promise.all(paths.map((path) => realLocation(where.files, path)));
  for (const descriptor of readdirSync('/proc/self/fd')) {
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

async function identityOf(files: FileLayer, path: string): Promise<string | null> {
  const stat = await files.stat(await realLocation(files, path));
  return stat && `${stat.device}:${stat.inode}`;
}
