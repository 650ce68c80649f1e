/** The simulator's process. The boundaries are replaced before the product is loaded. */
import { register } from 'node:module';

import { useVirtualTime } from './boundaries/timers.ts';

// The native addon works in threads, which would make the order of events a matter of chance.
process.env['QUORUMSHIFT_NATIVE'] = 'off';
register('./boundaries/replace-modules.js', import.meta.url);
register('./boundaries/replace-host-modules.js', import.meta.url);
const { simulate } = await import('./command.ts');
useVirtualTime();
// The storage host asks for the time by `new Date()`.
globalThis.Date = new Proxy(Date, {
  construct: (real, given) => Reflect.construct(real, given.length > 0 ? given : [real.now()]),
});
process.exitCode = await simulate();
