/** The simulator's process. The boundaries are replaced before the product is loaded. */
import { register } from 'node:module';

import { useVirtualTime } from './boundaries/timers.ts';

// The native addon works in threads, which would make the order of events a matter of chance.
process.env['QUORUMSHIFT_NATIVE'] = 'off';
register('./boundaries/replace-modules.js', import.meta.url);
const { simulate } = await import('./command.ts');
useVirtualTime();
process.exitCode = await simulate();
