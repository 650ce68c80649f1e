import { randomUUID } from 'node:crypto';

import { expect, onTestFinished, test } from 'vitest';

import { isOverloaded } from '../../client/temporal/overload.ts';
import { WorkflowCalls } from '../../client/temporal/workflow-calls.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';

test.skipIf(missing('temporal'))(
  'a request to a run whose tasks time out finds the worker busy, not Temporal down',
  async () => {
    const target = await sharedTemporal();
    const client = await connectClient(target);
    const workflowId = randomUUID();
    const handle = await client.workflow.start('late', {
      workflowId,
      taskQueue: workflowId,
      workflowTaskTimeout: 1_000,
    });
    onTestFinished(() => handle.terminate().then(() => client.connection.close()));
    // As a worker does that takes each task, and is too slow to finish it.
    const poll = () =>
      client.workflowService.pollWorkflowTaskQueue({
        namespace: target.namespace,
        taskQueue: { name: workflowId },
      });
    for (let attempt = 0; attempt < 3;)
      ({ attempt } = await client.withDeadline(Date.now() + 60_000, poll));

    await expect(handle.executeUpdate('allow')).rejects.toSatisfy(isOverloaded);
    const request = { name: 'allow', options: {}, extra: {}, notRunning: async () => new Error() };
    await expect(
      new WorkflowCalls({ client }).update({ workflowId, text: 'kv' }, request),
    ).rejects.toMatchObject({ code: 'control.unreachable' });
  },
);

test.skipIf(missing('temporal'))('a call that times out is not the run’s failure', async () => {
  const client = await connectClient(await sharedTemporal());
  onTestFinished(() => client.connection.close());
  const workflowId = randomUUID();
  const handle = await client.workflow.start('late', { workflowId, taskQueue: workflowId });
  await handle.terminate('a drill');

  const failure = () => new WorkflowCalls({ client }).failureOf(workflowId);
  expect(await failure()).toBe('a drill');
  await expect(client.withDeadline(Date.now() - 1, failure)).rejects.toThrow('Failed to get');
});
