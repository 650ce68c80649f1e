/** A worker of unruly-workflows.ts, which prints why it has failed. */
import { resolve } from 'node:path';

import { messageOf } from '../../core/errors.ts';
import { quiet } from '../../core/log.ts';
import { createWorker } from '../../worker/temporal/create-worker.ts';
import { connectWorker } from '../../worker/temporal/worker-connection.ts';

const [address = '', namespace = '', taskQueue = ''] = process.argv.slice(2);
const worker = await createWorker({
  connection: await connectWorker({ address, namespace }, quiet),
  namespace,
  taskQueue,
  workflowsPath: resolve('dist/test/worker/unruly-workflows.js'),
});
const failure = await worker.run().then(() => 'none', messageOf);
process.stdout.write(`${failure}\n`, () => process.kill(process.pid, 'SIGKILL'));
