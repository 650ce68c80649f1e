/**
 * Keeps the memory of bulk work flat. V8 collects buffers outside its heap only after some 64 MiB
 * of them, in each thread, and bulk work makes that much in a moment. Buffers of batches are
 * short-lived, so a collection of the young generation finds them. That collection takes well below
 * a millisecond.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/**
 * The bytes between two collections: small next to the 140 MB memory limit, large next to a batch.
 */
const collectEveryBytes = 4 * 1024 * 1024;

/**
 * Objects that survive two collections of the young generation become old, along with their
 * buffers. V8 would let some 70 MB of them accumulate.
 */
const collectEveryMs = 2_000;

/**
 * A buffer above this size is in use for long enough to become old, and a few such buffers fill the
 * memory limit.
 */
const hugeBytes = 16 * 1024 * 1024;

type Collect = (options?: { readonly type: 'minor' }) => void;

let collect: Collect | null = null;
let spentBytes = 0;
let hasWorked = false;
let mayPause = false;

/** Reports that `bytes` of buffers have passed through this thread. */
export function buffersSpent(bytes: number): void {
  hasWorked = true;
  if (mayPause && bytes > hugeBytes) return collectEverything();
  spentBytes += bytes;
  if (spentBytes < collectEveryBytes) return;
  spentBytes = 0;
  collect ??= exposeCollector();
  collect({ type: 'minor' });
}

/**
 * Collects this thread's whole heap. It takes milliseconds, so avoid it on a thread that serves
 * appends.
 */
export function collectEverything(): void {
  collect ??= exposeCollector();
  collect();
}

/** From now on, collects the whole heap regularly while buffers pass through this thread. */
export function collectDuringBulkWork(): void {
  mayPause = true;
  setInterval(() => {
    if (hasWorked) collectEverything();
    hasWorked = false;
  }, collectEveryMs).unref();
}

/** Node exposes the collector in contexts that are created after the V8 flag is set. */
function exposeCollector(): Collect {
  setFlagsFromString('--expose-gc');
  const exposed: unknown = runInNewContext('gc');
  return typeof exposed === 'function' ? (exposed as Collect) : () => {};
}
