/**
 * Caches the preflight's read of each `vault.db` for the copy, and then for the proof (EQ-3). The
 * cache is only in memory, because losing it only costs another read.
 */
import { clearTimeout, setTimeout } from 'node:timers';

/** How long a read is cached. This exceeds the time for which a preflight's read may be reused. */
const keptMs = 2 * 60 * 60_000;

const kept = new Map<string, { readonly read: object; readonly expiry: NodeJS.Timeout }>();

/** Caches a read of the file, replacing any earlier read. */
export function keepEarlyRead(path: string, read: object | undefined): void {
  takeEarlyRead(path);
  if (read === undefined) return;
  kept.set(path, { read, expiry: setTimeout(() => kept.delete(path), keptMs).unref() });
}

/**
 * Removes the read from the cache and returns it, so that two attempts of a step never share it.
 */
export function takeEarlyRead(path: string): object | undefined {
  const found = kept.get(path);
  clearTimeout(found?.expiry);
  kept.delete(path);
  return found?.read;
}
