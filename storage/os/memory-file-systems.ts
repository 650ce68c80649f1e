/** Recognises file systems that keep their files in memory. */
import { statfs } from 'node:fs/promises';

/** TMPFS_MAGIC and RAMFS_MAGIC of statfs(2). */
const memoryTypes = new Set([0x0102_1994, 0x8584_58f6]);

export async function isInMemory(path: string): Promise<boolean> {
  return memoryTypes.has((await statfs(path)).type);
}
