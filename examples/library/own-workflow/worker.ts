import { fileURLToPath } from 'node:url';

import { NativeConnection, Worker } from '@temporalio/worker';

import * as activities from './activities.js';

const { TEMPORAL_ADDRESS: address = '127.0.0.1:7233', TEMPORAL_NAMESPACE: namespace = 'default' } =
  process.env;
const connection = await NativeConnection.connect({ address });
const workflowsPath = fileURLToPath(new URL('workflow.js', import.meta.url));
const worker = await Worker.create({
  connection,
  namespace,
  taskQueue: 'storage',
  workflowsPath,
  activities,
});
await worker.run();
await connection.close();
