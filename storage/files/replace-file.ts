/** Reads and replaces configuration files, whose directory may be another user's (SITE-9). */
import { constants } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';

import { atGuardedPath, syncParent, type Resolution } from '../os/guarded-path.ts';
import { isErrno } from './durable-files.ts';
import { readAttribute, writeAttribute } from './extended-attributes.ts';
import { accessAclName } from './posix-acl.ts';

export interface WholeFile {
  readonly bytes: Buffer;
  readonly mode: number;
  /** By default, those of this process. */
  readonly uid?: number;
  readonly gid?: number;
  readonly acl?: string | null;
}

export function nullIfAbsent(error: unknown): null {
  if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return null;
  throw error;
}

/** Null if there is none. @throws `path.foreign-link` */
export function wholeFileAt(path: string): Promise<WholeFile | null> {
  return atGuardedPath(path, { follows: true }, async (at) => {
    // The opening of a pipe would wait for a writer.
    const file = await open(at, constants.O_NOFOLLOW | constants.O_NONBLOCK);
    try {
      const { uid, gid, mode } = await file.stat();
      return {
        bytes: await file.readFile(),
        uid,
        gid,
        mode,
        acl: readAttribute(at, accessAclName),
      };
    } finally {
      await file.close();
    }
  }).catch(nullIfAbsent);
}

/**
 * Atomic and durable. The file has its owner and permissions before it has its name.
 * @throws `path.foreign-link`
 */
export function replaceFile(path: string, wanted: WholeFile, how: Resolution): Promise<void> {
  const { bytes, mode, uid = -1, gid = -1, acl = null } = wanted;
  return atGuardedPath(path, how, async (at) => {
    const temporary = `${at}.tmp`;
    await rm(temporary, { force: true });
    const file = await open(temporary, 'wx', 0o600);
    try {
      await file.writeFile(bytes);
      await file.chown(uid, gid).catch((error: unknown) => {
        // A file's owner need not be in its group.
        if (uid !== process.geteuid?.() || uid === 0) throw error;
      });
      if (acl !== null) writeAttribute(file.fd, { name: accessAclName, value: acl });
      await file.chmod(mode & 0o777);
      await file.sync();
      await rename(temporary, at);
    } finally {
      await file.close();
      await rm(temporary, { force: true });
    }
    await syncParent(at);
  });
}

/** Durable. Of a link, it removes only the link. @throws `path.foreign-link` */
export async function removeFile(path: string): Promise<void> {
  await atGuardedPath(path, { follows: false }, async (at) => {
    for (const name of [`${at}.tmp`, at]) await rm(name, { force: true });
    await syncParent(at);
  }).catch(nullIfAbsent);
}
