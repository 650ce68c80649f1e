/**
 * Keeps the memory of bulk work flat. V8 collects buffers outside its heap only after some 64 MiB
 * of them, in each thread, and bulk work makes that much in a moment. Buffers of batches are
 * short-lived, so a collection of the young generation finds them. It takes well below a
 * millisecond.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Between two collections: small beside the memory bound of 140 MB, large beside one batch. */
const collectEveryBytes = 4 * 1024 * 1024;

type Collect = (options?: { readonly type: 'minor' }) => void;

let collect: Collect | null = null;
let spentBytes = 0;

/** Tells that `bytes` of buffers have passed through this thread. */
export function buffersSpent(bytes: number): void {
  spentBytes += bytes;
  if (spentBytes < collectEveryBytes) return;
  spentBytes = 0;
  collect ??= exposeCollector();
  collect({ type: 'minor' });
}

/** Of this thread; it takes milliseconds, so not on one that answers appends. */
export function collectEverything(): void {
  collect ??= exposeCollector();
  collect();
}

/** Node gives the collector to those who ask V8 for it by flag, in contexts made afterwards. */
function exposeCollector(): Collect {
  setFlagsFromString('--expose-gc');
  const exposed: unknown = runInNewContext('gc');
  return typeof exposed === 'function' ? (exposed as Collect) : () => {};
}
