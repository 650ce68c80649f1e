/** Shows RocksDB a file of the database in another directory, on any file system. */
import { copyFile, link, rm, stat, symlink } from 'node:fs/promises';

import { isErrno } from '../../files/durable-files.ts';

function isUnsupported(error: unknown): boolean {
  return ['EPERM', 'ENOTSUP', 'ENOSYS', 'EXDEV', 'EMLINK'].some((code) => isErrno(error, code));
}

/** Prefers a hard link, which takes no inode on ext4 and works on every mount of it. */
export async function linkFile(file: string, name: string): Promise<void> {
  await link(file, name).catch((error: unknown) => {
    if (!isUnsupported(error)) throw error;
    return pointToFile(file, name);
  });
}

/** Leaves the file's inode unchanged. It copies the file if a symbolic link does not work. */
export async function pointToFile(file: string, name: string): Promise<void> {
  try {
    await symlink(file, name);
    await stat(name);
  } catch (error) {
    // A mount with `nosymfollow` creates the link, but does not follow it.
    if (!isUnsupported(error) && !isErrno(error, 'ELOOP')) throw error;
    await rm(name, { force: true });
    await copyFile(file, name);
  }
}
