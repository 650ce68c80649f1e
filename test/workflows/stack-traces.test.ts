import { expect, onTestFinished, test } from 'vitest';

import { replicaWorkflowId } from '../../core/ids.ts';
import { MigrationEnvironment, statusOf } from '../e2e/support/migration-environment.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';

test.skipIf(missing('temporal'))(
  'errors of a workflow have stacks, promises have none',
  async () => {
    const environment = await MigrationEnvironment.create(await sharedTemporal());
    onTestFinished(() => environment.close());
    const { client, replica } = environment;
    const [source, target] = [environment.uri('local', 'a'), environment.uri('sqlite', 'b')];
    // No agent runs: it waits for one.
    await client.start(environment.input({ source, target }));
    await statusOf(client, replica);
    const handle = environment.temporal.workflow.getHandle(replicaWorkflowId(replica));
    const tooEarly = handle.executeUpdate('complete', { args: [{ operationId: '1', by: 'test' }] });
    await expect(tooEarly).rejects.toMatchObject({
      cause: {
        type: 'migration.illegal-action',
        stack: expect.stringContaining('replica/requests'),
      },
    });
    expect(await handle.query('__stack_trace')).toBe('');
    await handle.terminate();
  },
);

// The SDK's own classes are older than that module: the test above does not pass through it.
test('an error with a message keeps its stack, and so does one of a class of ours', async () => {
  const Plain = Error;
  await import('../../workflows/shared/no-promise-stacks.ts');
  const InWorkflows = Error;
  globalThis.Error = Plain;
  expect(InWorkflows).not.toBe(Plain);
  class Ours extends InWorkflows {}
  expect(new InWorkflows('why').stack).toContain('stack-traces.test');
  expect(new Ours().stack).toContain('stack-traces.test');
  expect(new Ours()).toBeInstanceOf(Ours);
});
