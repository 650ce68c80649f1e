/** Asks a control worker for a cluster's freezes without Temporal's client, as quick-status.ts. */
import { randomUUID } from 'node:crypto';

import type { Recalled } from '../../../activities/contract.ts';
import { controlTaskQueue, storeTaskQueue } from '../../../core/ids.ts';
import { withFreezes, type WithFreezes } from '../../../core/migration/freezes.ts';
import { bytesField, int64Field, textField } from '../../../storage/braft-payloads/protobuf.ts';
import { freezeQuestion } from '../../freezes/freeze-question.ts';
import { payloadValue, type ReceivedMessage } from './received-message.ts';

/** Calls a method with the namespace and these fields. Null if the call has failed. */
export type Call = (method: string, ...fields: Buffer[]) => Promise<ReceivedMessage | null>;

/** `TASK_QUEUE_TYPE_ACTIVITY`, and `HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT`. */
const [activityQueue, closeEvent] = [2n, 2n];

/** As in recent-pollers.ts. */
const freshPollMs = 90_000;

const timeoutSeconds = 5n;

/** Empty if no worker serves a store, or if that does not answer soon. */
export async function quickFreezes(call: Call, cluster: string): Promise<WithFreezes> {
  const queue = bytesField(2, textField(1, storeTaskQueue));
  const described = await call('DescribeTaskQueue', queue, int64Field(3, activityQueue));
  const isFresh = (poller: ReceivedMessage): boolean =>
    Date.now() - Date.parse(poller.time(1) ?? '') < freshPollMs;
  if (described?.messages(1).some(isFresh) !== true) return {};
  const workflowId = `ask/${randomUUID()}`;
  const encoding = Buffer.concat([textField(1, 'encoding'), textField(2, 'json/plain')]);
  const question = JSON.stringify(freezeQuestion({ clusters: [cluster] }));
  const started = await call(
    'StartWorkflowExecution',
    textField(2, workflowId),
    bytesField(3, textField(1, 'recallRuns')),
    bytesField(4, textField(1, controlTaskQueue)),
    bytesField(5, bytesField(1, Buffer.concat([bytesField(1, encoding), textField(2, question)]))),
    bytesField(6, int64Field(1, timeoutSeconds)),
    textField(10, randomUUID()),
  );
  if (started === null) return {};
  const ended = await call(
    'GetWorkflowExecutionHistory',
    bytesField(2, textField(1, workflowId)),
    int64Field(5, 1n),
    int64Field(6, closeEvent),
  );
  const result = ended?.message(1)?.message(1)?.message(7)?.message(1)?.message(1);
  return withFreezes((payloadValue(result) as Recalled | null)?.freezes);
}
