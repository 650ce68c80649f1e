/** Settings of V8 for a command that does bulk work. */
import { setFlagsFromString } from 'node:v8';

import { collectEverything } from '../storage/bulk/buffer-collection.ts';
import { nativePart } from '../storage/bulk/native-addon.ts';

/** Of bytecode that a function has run, in bytes. What runs for each entry still gets there. */
const interruptBudget = 2_000_000;

/**
 * What is in use while V8 collects young objects twice becomes old, with the buffers that it holds.
 * By itself V8 lets some 25 MB of that gather.
 */
const collectEveryMs = 2_000;

export function setUpForBulk(): void {
  setInterval(collectEverything, collectEveryMs).unref();
  if (process.versions.node.startsWith('20.') && nativePart !== null) setUpNode20();
}

/**
 * Beside the native part, JavaScript runs once for a megabyte. Node 20 would compile it for speed
 * all the same, which takes a tenth of the processor time and 10 MB, and would give its young
 * objects 24 MB more as the work goes on. Later versions have other settings, and keep their own.
 */
function setUpNode20(): void {
  const keepYoungSmall = () => setFlagsFromString('--semi-space-growth-factor=1');
  setFlagsFromString(`--interrupt-budget=${interruptBudget}`);
  keepYoungSmall();
  // V8 raises that factor to 2 whenever it makes a heap, as for the thread of a SQLite database.
  process.on('worker', (worker) => worker.once('online', keepYoungSmall));
}
