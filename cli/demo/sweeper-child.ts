/**
 * Cleans up after a demo that was killed. The demo's other children end by themselves, but
 * Temporal's server does not, and the directory would remain.
 */
import { rm } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

import { whenDemoIsGone } from './demo-gone.ts';

/** A child that is still loading its modules notices later that the demo has gone. */
const graceMs = 1_000;

const [root, serverPid] = process.argv.slice(2);
if (root === undefined || serverPid === undefined) throw new TypeError('usage: <root> <pid>');

await new Promise<void>((resolve) => whenDemoIsGone(resolve));
try {
  process.kill(Number(serverPid), 'SIGKILL');
} catch {
  // It has ended already.
}
await delay(graceMs);
await rm(root, { recursive: true, force: true, maxRetries: 5 });
