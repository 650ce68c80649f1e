/** Returns a part of a file to its file system. The file keeps its length (fallocate(2)). */
import { fstatSync, statfsSync } from 'node:fs';
import { setImmediate as turn } from 'node:timers/promises';
import { getSystemErrorMap } from 'node:util';

import koffi from 'koffi';

import { libcFunction } from './libc.ts';

const FALLOC_FL_KEEP_SIZE = 1;
const FALLOC_FL_PUNCH_HOLE = 2;

/** Each call blocks the event loop, for longer the more cached pages it drops. */
const blocksPerCall = 16_384;

export const btrfsMagic = 0x9123683e;

const syncfs = libcFunction('int syncfs(int fd)');
const fallocate = libcFunction('int fallocate64(int fd, int mode, int64_t offset, int64_t length)');

/** Frees the whole blocks within `[start, end)`. The kernel would write zeros to a partial one. */
export async function punchHole(
  fd: number,
  { start, end }: { readonly start: number; readonly end: number },
): Promise<void> {
  // Either may be a preferred size for I/O, such as 64 MiB on XFS with `largeio`.
  const blksize = Math.min(fstatSync(fd).blksize, statfsSync(`/proc/self/fd/${fd}`).bsize);
  const endBlock = Math.floor(end / blksize);
  for (let block = Math.ceil(start / blksize); block < endBlock; block += blocksPerCall) {
    const bytes = Math.min(blocksPerCall, endBlock - block) * blksize;
    if (fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, block * blksize, bytes) !== 0) {
      const errno = -koffi.errno();
      const [code, text] = getSystemErrorMap().get(errno) ?? ['UNKNOWN', `errno ${-errno}`];
      throw Object.assign(new Error(`${code}: ${text}`), { code, errno, syscall: 'fallocate' });
    }
    await turn();
  }
}

/** Commits the file's file system. It ignores errors, which may concern any other file. */
export async function syncFileSystem(fd: number): Promise<void> {
  await syncfs.inThread(fd);
}
