import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { quiet } from '../../core/log.ts';
import { createWorker } from '../../worker/temporal/create-worker.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { connectWorker } from '../../worker/temporal/worker-connection.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';

test.skipIf(missing('temporal'))(
  'a worker lets slow workflow code finish, and ends with the cause when the SDK fails [OPS-1]',
  async () => {
    const target = await sharedTemporal();
    const client = await connectClient(target);
    onTestFinished(() => client.connection.close());
    const taskQueue = randomUUID();
    const workflowsPath = resolve('dist/test/worker/unruly-workflows.js');
    const worker = await createWorker({
      connection: await connectWorker(target, quiet),
      namespace: target.namespace,
      taskQueue,
      workflowsPath,
      interceptors: { workflowModules: [workflowsPath] },
    });
    const ended = worker.run().catch((error: unknown) => error);
    const options = { taskQueue, workflowTaskTimeout: 60_000, workflowExecutionTimeout: 90_000 };
    await client.workflow.execute('busy', { ...options, workflowId: randomUUID(), args: [6_000] });

    await client.workflow.start('malformed', { ...options, workflowId: randomUUID() });
    expect(await ended).toMatchObject({
      code: 'worker.failed',
      message: expect.stringContaining('Malformed Workflow Completion'),
    });
  },
);
