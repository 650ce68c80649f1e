import type { Client } from '@temporalio/client';
import { defaultPayloadConverter, msToTs } from '@temporalio/common';
import proto from '@temporalio/proto';

import { controlTaskQueue } from '../../../core/ids.ts';
import { eventually } from './eventually.ts';

const { CommandType } = proto.temporal.api.enums.v1;

const startTimer = {
  commandType: CommandType.COMMAND_TYPE_START_TIMER,
  startTimerCommandAttributes: { timerId: '99999', startToFireTimeout: msToTs(1) },
};

/** A long timer could pass for the workflow's own, because its id is compared when it fires. */
const upsertMemo = {
  commandType: CommandType.COMMAND_TYPE_MODIFY_WORKFLOW_PROPERTIES,
  modifyWorkflowPropertiesCommandAttributes: {
    upsertedMemo: { fields: { other: defaultPayloadConverter.toPayload(true) } },
  },
};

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
  const ids = Object.keys(given);
  for (const workflowId of ids) {
    await service.resetStickyTaskQueue({ namespace, execution: { workflowId } });
    await client.workflow.getHandle(workflowId).signal('unknown');
  }
  // The tasks of other workflows time out. None is completed yet, or its successor could too.
  const tokens = new Map<string, Uint8Array>();
  await eventually('a task of each workflow', async () => {
    const task = await client.withDeadline(Date.now() + 70_000, () =>
      service.pollWorkflowTaskQueue({ namespace, taskQueue: { name: controlTaskQueue } }),
    );
    if (!task.query) tokens.set(task.workflowExecution?.workflowId ?? '', task.taskToken);
    return ids.every((id) => tokens.has(id));
  });
  for (const [workflowId, { identity = 'test', isIdle }] of Object.entries(given)) {
    await service.respondWorkflowTaskCompleted({
      namespace,
      taskToken: tokens.get(workflowId) ?? null,
      identity,
      commands: [isIdle ? upsertMemo : startTimer],
    });
  }
}
