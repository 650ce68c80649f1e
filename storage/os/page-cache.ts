/**
 * Calls that do not wait for the disk, and so need no thread. A job of libuv's pool costs several
 * times as much as reading a page from the cache, and the pool has only four reads pending.
 */
import koffi from 'koffi';

import { libcFunction } from './libc.ts';

/** <sys/uio.h>, <fcntl.h> */
const [RWF_NOWAIT, POSIX_FADV_WILLNEED] = [8, 3];

const preadv2 = libcFunction('long preadv2(int fd, void *parts, int count, long at, int flags)');
const fadvise = libcFunction('int posix_fadvise(int fd, long at, long bytes, int advice)');

/** A `struct iovec`. */
const part = new BigUint64Array(2);

/** False unless all of it was cached, and on a file system that cannot read without waiting. */
export function readCached(descriptor: number, target: Uint8Array, position: number): boolean {
  part[0] = koffi.address(target);
  part[1] = BigInt(target.length);
  return preadv2(descriptor, part, 1, position, RWF_NOWAIT) === target.length;
}

/** Lets the disk begin to read exactly this range. It is only advice, so it reports no failure. */
export function requestRange(descriptor: number, position: number, bytes: number): void {
  fadvise(descriptor, position, bytes, POSIX_FADV_WILLNEED);
}
