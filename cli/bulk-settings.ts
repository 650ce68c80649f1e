/** Settings of V8 for a command that does bulk work. */
import { setFlagsFromString } from 'node:v8';

import { collectEverything } from '../storage/bulk/buffer-collection.ts';
import { nativePart } from '../storage/bulk/native-addon.ts';
import { deferOptimization } from '../storage/bulk/optimizer.ts';

/**
 * Objects that survive two young-generation collections become old, along with their buffers. By
 * default, V8 lets about 25 MB of them accumulate.
 */
const collectEveryMs = 2_000;

export function setUpForBulk(): void {
  setInterval(collectEverything, collectEveryMs).unref();
  if (process.versions.node.startsWith('20.') && nativePart !== null) setUpNode20();
}

/**
 * Node 20 would grow the young generation by 24 MB as the work continues. Later versions have
 * different settings, and keep their defaults.
 */
function setUpNode20(): void {
  const keepYoungSmall = () => setFlagsFromString('--semi-space-growth-factor=1');
  deferOptimization();
  keepYoungSmall();
  // V8 raises that factor to 2 whenever it makes a heap, as for the thread of a SQLite database.
  process.on('worker', (worker) => worker.once('online', keepYoungSmall));
}
