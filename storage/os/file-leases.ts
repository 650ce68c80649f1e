/**
 * Asks the kernel whether anybody has a file open, without inspecting a process. The kernel grants
 * a write lease only while no other open file description exists, in any process, user or
 * container, and a read lease only while none exists that is open for writing. A description that
 * only a mapping keeps alive counts too (fcntl(2), "Leases"). Directories have no leases.
 */
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';

import koffi from 'koffi';

import { libcFunction } from './libc.ts';

/** Linux values; <fcntl.h>, <signal.h>. */
const F_SETSIG = 10;
const F_SETLEASE = 1024;
const F_RDLCK = 0;
const F_WRLCK = 1;
const F_UNLCK = 2;
const SIGURG = 23;

const errnoNames = new Map(Object.entries(koffi.os.errno).map(([name, value]) => [value, name]));
const fcntl = libcFunction('int fcntl(int fd, int command, ...)');

/**
 * Whether another open file description of the regular file exists. A process that opens it at this
 * very moment waits for some microseconds.
 * @throws Node's errors with EINVAL where the file system has no leases, and with EACCES where the
 *   file is not this user's and the process lacks CAP_LEASE
 */
export function isOpenElsewhere(path: string): Promise<boolean> {
  return isLeaseRefused(path, F_WRLCK);
}

/** Whether anybody has the regular file open for writing. @throws as {@link isOpenElsewhere} */
export function isOpenForWriting(path: string): Promise<boolean> {
  return isLeaseRefused(path, F_RDLCK);
}

function isLeaseRefused(path: string, lease: number): Promise<boolean> {
  return withFile(path, (fd) => {
    // If another process opens the file now, this one gets a signal. SIGIO, the default, would kill
    // it.
    ask(fd, F_SETSIG, SIGURG);
    const refusal = ask(fd, F_SETLEASE, lease);
    if (refusal === null) ask(fd, F_SETLEASE, F_UNLCK);
    return isRefused(refusal, path);
  });
}

/**
 * Throws as {@link isOpenElsewhere} does, but takes no lease, so nobody who opens the file waits.
 */
export async function requireLeases(path: string): Promise<void> {
  // Releasing a lease that was never taken is refused by the same rules as taking one.
  await withFile(path, (fd) => isRefused(ask(fd, F_SETLEASE, F_UNLCK), path));
}

async function withFile(path: string, use: (fd: number) => boolean): Promise<boolean> {
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  const file = await open(path, flags);
  try {
    return use(file.fd);
  } finally {
    await file.close();
  }
}

/** Null when the kernel did it, or the name of its error. */
function ask(fd: number, command: number, argument: number): string | null {
  if (fcntl(fd, command, 'int', argument) !== -1) return null;
  return errnoNames.get(koffi.errno()) ?? `errno ${koffi.errno()}`;
}

function isRefused(refusal: string | null, path: string): boolean {
  if (refusal === null || refusal === 'EAGAIN' || refusal === 'EWOULDBLOCK')
    return refusal !== null;
  throw Object.assign(new Error(`${refusal}: lease on '${path}'`), { code: refusal });
}
