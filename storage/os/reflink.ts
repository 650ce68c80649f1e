/**
 * Makes a file share the blocks of another until either is written to, as XFS and Btrfs can
 * (ioctl_ficlone(2)). Unlike a hard link, it is a file of its own.
 */
import { open } from 'node:fs/promises';

import { libcFunction } from './libc.ts';

const FICLONE = 0x40049409;

const ioctl = libcFunction('int ioctl(int fd, unsigned long request, int source)');

/** False if that fails for any reason. @param target the descriptor of an empty file */
export async function reflink(source: string, target: number): Promise<boolean> {
  const file = await open(source).catch(() => null);
  try {
    return file !== null && (await ioctl.inThread(target, FICLONE, file.fd)) === 0;
  } finally {
    await file?.close();
  }
}
