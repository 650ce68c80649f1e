/**
 * Cleans up after a demo that was killed. The demo's other children end by themselves, but its
 * directory would remain.
 */
import { rm } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

import { whenDemoIsGone } from './demo-gone.ts';

/** A child that is still loading its modules notices later that the demo has gone. */
const graceMs = 1_000;

const [root] = process.argv.slice(2);
if (root === undefined) throw new TypeError('usage: <root>');

await new Promise<void>((resolve) => whenDemoIsGone(resolve));
await delay(graceMs);
await rm(root, { recursive: true, force: true, maxRetries: 5 });
