/** Reads one inventory, while the thread that started this one answers others. */
import { parentPort, workerData } from 'node:worker_threads';

import { assert } from '../../core/errors.ts';
import { readInventory } from './read-inventory.ts';

const port = parentPort;
assert(port !== null, 'this module runs in a worker thread');
port.postMessage(readInventory(Buffer.from(workerData as Uint8Array)), []);
