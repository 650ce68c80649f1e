import type { Client } from '@temporalio/client';
import { msToTs } from '@temporalio/common';
import proto from '@temporalio/proto';

import { controlTaskQueue } from '../../../core/ids.ts';
import { eventually } from './eventually.ts';

const { CommandType } = proto.temporal.api.enums.v1;

/**
 * Completes a task of each workflow as a worker with other code would, so that no worker can replay
 * its history. No control worker may run meanwhile.
 * @param given.isIdle no task follows, so that only a query fails
 */
export async function breakHistories(
  client: Client,
  given: Readonly<Record<string, { readonly identity?: string; readonly isIdle?: boolean }>>,
): Promise<void> {
  const { workflowService: service, options } = client;
  const { namespace } = options;
  const left = new Map(Object.entries(given));
  for (const workflowId of left.keys()) {
    await service.resetStickyTaskQueue({ namespace, execution: { workflowId } });
    await client.workflow.getHandle(workflowId).signal('unknown');
  }
  // The tasks of other workflows time out.
  await eventually('a task of each workflow', async () => {
    const taskQueue = { name: controlTaskQueue };
    const task = await client.withDeadline(Date.now() + 70_000, () =>
      service.pollWorkflowTaskQueue({ namespace, taskQueue }),
    );
    const workflowId = task.workflowExecution?.workflowId ?? '';
    const how = left.get(workflowId);
    if (how === undefined || task.query) return false;
    const timer = { timerId: '99999', startToFireTimeout: msToTs(how.isIdle ? 86_400_000 : 1) };
    await service.respondWorkflowTaskCompleted({
      namespace,
      taskToken: task.taskToken,
      identity: how.identity ?? 'test',
      commands: [
        { commandType: CommandType.COMMAND_TYPE_START_TIMER, startTimerCommandAttributes: timer },
      ],
    });
    left.delete(workflowId);
    return left.size === 0;
  });
}
