/** Settings of V8 for a command that does bulk work. */
import { collectEverything } from '../storage/bulk/buffer-collection.ts';

/**
 * Objects that survive two young-generation collections become old, along with their buffers. By
 * default, V8 lets about 25 MB of them accumulate.
 */
const collectEveryMs = 2_000;

export function setUpForBulk(): void {
  setInterval(collectEverything, collectEveryMs).unref();
}
