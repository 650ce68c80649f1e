/**
 * Replaces the product's boundaries for the rest of the process. Code of the product that was
 * loaded earlier keeps the real ones, so a caller loads it only by `import()`.
 */
import { register } from 'node:module';

import { useVirtualTime } from './timers.ts';

export async function loadSimulated<Loaded>(load: () => Promise<Loaded>): Promise<Loaded> {
  register('./replace-modules.js', import.meta.url);
  register('./replace-host-modules.js', import.meta.url);
  const loaded = await load();
  useVirtualTime();
  // The storage host asks for the time by `new Date()`.
  globalThis.Date = new Proxy(Date, {
    construct: (real, given) => Reflect.construct(real, given.length > 0 ? given : [real.now()]),
  });
  return loaded;
}
