/** Parses one large body in a worker thread, so that the main thread can serve other requests. */
import { parentPort, workerData } from 'node:worker_threads';

import { assert } from '../../core/errors.ts';
import { readers } from './body-readers.ts';

const port = parentPort;
assert(port !== null, 'this module runs in a worker thread');
const { reader, args } = workerData as { reader: keyof typeof readers; args: unknown[] };
port.postMessage(Reflect.apply(readers[reader], null, args), []);
