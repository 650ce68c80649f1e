/** The `flock` that a Raft program holds on a file of its storage (`Family.programLock`). */
import { isErrno } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';

/** Describes the process that has locked the file exclusively; null if none has, or no file. */
export async function lockingProcess(files: FileLayer, path: string): Promise<string | null> {
  try {
    const lock = await files.lock(path, 'shared');
    if ('holder' in lock) return lock.holder;
    await lock.release();
    return null;
  } catch (error) {
    // Also for the dangling link that guards a `wal` instance.
    if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return null;
    throw error;
  }
}
