/** Temporary directories in memory, where syncs cost nothing. */
import { mkdtemp, readFile, statfs } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const memory = '/dev/shm';

/** A container may have a tiny one. */
const enoughBytes = 4 * 1024 ** 3;

/**
 * On the disk where memory has no room. What `kill -9` leaves is there as well; what a power loss
 * leaves is tested with the file layer that crashes, and with the engines' own calls.
 */
export async function makeMemoryDirectory(prefix: string): Promise<string> {
  return mkdtemp(join((await isUsable()) ? memory : tmpdir(), prefix));
}

async function isUsable(): Promise<boolean> {
  try {
    const { bavail, bsize } = await statfs(memory);
    // Tests run hooks and programs from their directories.
    const forbidsPrograms = / \/dev\/shm .*\bnoexec\b/.test(await readFile('/proc/mounts', 'utf8'));
    return bavail * bsize >= enoughBytes && !forbidsPrograms;
  } catch {
    return false;
  }
}
