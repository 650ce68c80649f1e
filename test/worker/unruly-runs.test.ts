/** Workflow code that throws while signals arrive, or that never returns [OPS-14]. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';

import { describe, expect, onTestFinished, test, vi } from 'vitest';

import { failingTask } from '../../client/temporal/failing-task.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { eventually } from '../e2e/support/eventually.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';

/** The worker has a process of its own, because its thread may never end. */
async function open() {
  const target = await sharedTemporal();
  const client = await connectClient(target);
  onTestFinished(() => client.connection.close());
  const taskQueue = randomUUID();
  const args = ['dist/test/worker/unruly-worker.js', target.address, target.namespace, taskQueue];
  const worker = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore'] });
  onTestFinished(() => void worker.kill('SIGKILL'));
  const start = (type: string, ...given: unknown[]) =>
    client.workflow.start(type, {
      taskQueue,
      workflowId: `cluster/${randomUUID()}`,
      args: given,
      workflowExecutionTimeout: timeLimits.journey,
    });
  return { client, worker, start };
}

describe.skipIf(missing('temporal'))('a run', { timeout: timeLimits.journey }, () => {
  test('a failing workflow task is detected although each signal resets its attempt count', async () => {
    const { client, start } = await open();
    const run = await start('throwing');
    const failing = await eventually('the failing task', async () => {
      const { raw } = await run.describe();
      if ((raw.pendingWorkflowTask?.attempt ?? 0) < 2) return null;
      await run.signal('news');
      await eventually('a first attempt', async () => {
        return ((await run.describe()).raw.pendingWorkflowTask?.attempt ?? 0) < 3;
      });
      const described = await run.describe();
      const isHidden = (described.raw.pendingWorkflowTask?.attempt ?? 0) < 3;
      return isHidden ? failingTask(client, described) : null;
    });
    expect(failing.reason).toContain('a bug');
  });

  test('a run whose tasks only time out, or that has ended, gets no advice to terminate it', async () => {
    const client = await connectClient(await sharedTemporal());
    onTestFinished(() => client.connection.close());
    const { namespace } = client.options;
    const [name, workflowId] = [randomUUID(), `cluster/${randomUUID()}`];
    const run = await client.workflow.start('busy', {
      taskQueue: name,
      workflowId,
      workflowTaskTimeout: 1_000,
    });
    const poll = () =>
      client.workflowService.pollWorkflowTaskQueue({
        namespace,
        taskQueue: { name },
        identity: '1@slow (999.0.0)',
      });
    // The signal makes Temporal record each attempt.
    for (let attempt = 0; attempt < 7; attempt += 1) {
      await poll();
      await run.signal('news');
    }
    const described = await run.describe();
    const realNow = Date.now;
    const clock = vi.spyOn(Date, 'now').mockImplementation(() => realNow() + 76_000);
    onTestFinished(() => clock.mockRestore());
    const slow = await failingTask(client, described);
    expect(slow).toMatchObject({ isSlow: true, remedy: expect.stringContaining('Check the load') });
    expect(slow?.remedy).not.toContain('terminate');

    await run.terminate('it ends');
    const mismatch = { kind: 'failed', reason: 'Nondeterminism' } as const;
    expect(await failingTask(client, described, mismatch)).toBeNull();
  });

  test('a workflow in an endless loop ends its worker, which names that workflow and blames no other', async () => {
    const { client, worker, start } = await open();
    await (await start('busy', 0)).result();
    const said = text(worker.stdout);
    const looping = await start('busy', timeLimits.journey);
    await eventually('the loop', async () => {
      return (await looping.describe()).raw.pendingWorkflowTask?.startedTime != null;
    });
    const healthy = await start('busy', 0);
    const ended = once(worker, 'exit');
    await eventually('the worker’s end', async () => {
      expect(await failingTask(client, await healthy.describe())).toBeNull();
      return worker.exitCode !== null || worker.signalCode !== null;
    });
    await ended;
    expect(await said).toContain(`the code of workflow ${looping.workflowId} does not return`);
  });
});
