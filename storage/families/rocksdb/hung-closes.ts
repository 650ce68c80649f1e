/**
 * After a write has found the disk full, RocksDB recovers by itself as soon as there is room. A
 * close can hang forever during that recovery (about one in ten), or after the recovery has failed.
 * It then keeps one of the four threads on which Node does all file operations. Such databases are
 * therefore closed one at a time, and left open once half of those threads are lost.
 */
import { setTimeout } from 'node:timers/promises';

import pTimeout from 'p-timeout';

const recoveryMs = 1000;
/** A close takes milliseconds, or a flush of 8 MiB; beyond this it hangs. */
const maxCloseMs = 30_000;
const mostHung = 2;

const hung = new Set<Promise<unknown>>();
let lastRisky: Promise<unknown> = Promise.resolve();

/** Only the end of the process frees such a database. */
export function hasHungClose(): boolean {
  return hung.size > 0;
}

/** @returns whether the database has closed */
export function closeInTime(
  close: () => Promise<void>,
  { foundFull }: { foundFull: boolean },
): Promise<boolean> {
  if (!foundFull) return attempt(close);
  const closed = Promise.allSettled([lastRisky, setTimeout(recoveryMs)]).then(
    () => hung.size < mostHung && attempt(close),
  );
  lastRisky = closed;
  return closed;
}

function attempt(close: () => Promise<void>): Promise<boolean> {
  const closed: Promise<boolean> = close()
    .then(() => true)
    .finally(() => hung.delete(closed));
  return pTimeout(closed, {
    milliseconds: maxCloseMs,
    fallback: () => {
      hung.add(closed);
      return false;
    },
  });
}
