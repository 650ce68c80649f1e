/** Parses one inventory in a worker thread, so that the main thread can serve other requests. */
import { parentPort, workerData } from 'node:worker_threads';

import { assert } from '../../core/errors.ts';
import { readInventory } from './read-inventory.ts';

const port = parentPort;
assert(port !== null, 'this module runs in a worker thread');
port.postMessage(readInventory(Buffer.from(workerData as Uint8Array)), []);
