/**
 * What the preflight has read of each `vault.db`, on its way to the copy and then to the proof
 * (EQ-3). It is only in memory, because its loss costs no more than another read.
 */
import { clearTimeout, setTimeout } from 'node:timers';

/** Longer than a preflight's read is reused. */
const keptMs = 2 * 60 * 60_000;

const kept = new Map<string, { readonly read: object; readonly expiry: NodeJS.Timeout }>();

/** Replaces the file's previous one. */
export function keepEarlyRead(path: string, read: object | undefined): void {
  takeEarlyRead(path);
  if (read === undefined) return;
  kept.set(path, { read, expiry: setTimeout(() => kept.delete(path), keptMs).unref() });
}

/** Removes it, so that two attempts of a step never share one. */
export function takeEarlyRead(path: string): object | undefined {
  const found = kept.get(path);
  clearTimeout(found?.expiry);
  kept.delete(path);
  return found?.read;
}
