/** Explains a denied access by the files that a storage host of another user has left. */
import { access, constants, lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';

import { fail, messageOf } from '../core/errors.ts';
import { namesText } from '../storage/snapshots/snapshot-listing.ts';

/** A state directory with a thousand replicas has some ten thousand names. */
const mostNames = 100_000;

/** RocksDB and SQLite report it only in words. */
const denied = /EACCES|EPERM|permission denied|readonly database|unable to open database/i;

/**
 * Returns `host.foreign-files` if the error is a denied access, and there are files of another user
 * at or below the paths that this process may not write. Otherwise it returns the error.
 */
export async function explainDenial<Failure>(
  cause: Failure,
  paths: () => readonly string[] | Promise<readonly string[]>,
): Promise<Failure | Error> {
  const user = process.geteuid?.() ?? 0;
  if (user === 0 || !denied.test(messageOf(cause))) return cause;
  const found = new Map<string, number>();
  const roots: string[] = [];
  for (const root of await paths()) {
    const before = found.size;
    await findForeign(root, user, found);
    if (found.size > before) roots.push(`'${root.replaceAll("'", String.raw`'\''`)}'`);
  }
  if (found.size === 0) return cause;
  const files = namesText([...found].map(([path, owner]) => `${path} (user ${owner})`));
  const command = `chown -hR ${user}:${process.getegid?.()} ${roots.join(' ')}`;
  return fail('host.foreign-files', { user, files, command }, { cause });
}

async function findForeign(root: string, user: number, found: Map<string, number>): Promise<void> {
  const paths = [root];
  for (const path of paths) {
    const about = await lstat(path).catch(() => null);
    if (about === null || about.isSymbolicLink()) continue;
    // The root of a file system has this directory, which no service uses.
    if (path.endsWith('/lost+found')) continue;
    if (about.uid !== user && !(await mayWrite(path))) found.set(path, about.uid);
    if (!about.isDirectory() || paths.length > mostNames) continue;
    for (const name of await readdir(path).catch(() => [])) paths.push(join(path, name));
  }
}

function mayWrite(path: string): Promise<boolean> {
  return access(path, constants.R_OK | constants.W_OK).then(
    () => true,
    () => false,
  );
}
