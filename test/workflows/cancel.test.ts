/** A cancelled rollout goes on, and an operator decides: replays of short histories, no server. */
import { Worker } from '@temporalio/worker';
import { beforeAll, expect, test } from 'vitest';

import { quiet } from '../../core/log.ts';
import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import { workflowBundle } from '../../worker/control/workflow-bundle.ts';
import { installRuntime } from '../../worker/temporal/temporal-runtime.ts';

let bundle: { readonly code: string };

beforeAll(async () => {
  installRuntime(quiet);
  bundle = await workflowBundle();
});

test('a fleet goes on when it is cancelled', async () => {
  const policy = rolloutPolicySchema.parse({ target: 'rocksdb:///{member}' });
  const request = { fleet: 'f', rolloutId: 'r', snapshot: 's', policy, requestedBy: 'test' };
  expect(await replayCancelled('migrateFleet', request, 'openRollout')).toBeNull();
});

test('a cluster goes on when it is cancelled', async () => {
  const rollout = { kind: 'snapshot', snapshot: 's', cluster: 'kv' };
  const request = { rollout, coordinator: null };
  expect(await replayCancelled('migrateCluster', request, 'readClusterRollout')).toBeNull();
});

/**
 * The workflow asks the store, and is cancelled before that has answered.
 * @returns why the worker could not go on; null: it could
 */
async function replayCancelled(
  type: string,
  request: object,
  asked: string,
): Promise<string | null> {
  const runId = '01a215be-0a7b-70fa-87b5-46ff2bb53c05';
  const json = Buffer.from('json/plain').toString('base64');
  const data = Buffer.from(JSON.stringify(request)).toString('base64');
  // As the SDK of today writes it.
  const sdkMetadata = { coreUsedFlags: [1, 2, 3], langUsedFlags: [1, 2, 3, 4] };
  const taskQueue = { name: 'quorumshift-control', kind: 1 };
  const events = [
    {
      eventType: 1,
      workflowExecutionStartedEventAttributes: {
        workflowType: { name: type },
        taskQueue,
        input: { payloads: [{ metadata: { encoding: json }, data }] },
        originalExecutionRunId: runId,
        firstExecutionRunId: runId,
        workflowTaskTimeout: { seconds: 10 },
        attempt: 1,
      },
    },
    { eventType: 5, workflowTaskScheduledEventAttributes: { taskQueue, attempt: 1 } },
    { eventType: 6, workflowTaskStartedEventAttributes: { scheduledEventId: 2 } },
    {
      eventType: 7,
      workflowTaskCompletedEventAttributes: { scheduledEventId: 2, startedEventId: 3, sdkMetadata },
    },
    {
      eventType: 10,
      activityTaskScheduledEventAttributes: {
        activityId: '1',
        activityType: { name: asked },
        taskQueue: { name: 'quorumshift-store', kind: 1 },
        workflowTaskCompletedEventId: 4,
      },
    },
    {
      eventType: 17,
      timerStartedEventAttributes: { timerId: '1', workflowTaskCompletedEventId: 4 },
    },
    { eventType: 20, workflowExecutionCancelRequestedEventAttributes: {} },
    { eventType: 5, workflowTaskScheduledEventAttributes: { taskQueue, attempt: 1 } },
    { eventType: 6, workflowTaskStartedEventAttributes: { scheduledEventId: 8 } },
    {
      eventType: 7,
      workflowTaskCompletedEventAttributes: { scheduledEventId: 8, startedEventId: 9, sdkMetadata },
    },
    { eventType: 18, timerFiredEventAttributes: { timerId: '1', startedEventId: 6 } },
    { eventType: 5, workflowTaskScheduledEventAttributes: { taskQueue, attempt: 1 } },
    { eventType: 6, workflowTaskStartedEventAttributes: { scheduledEventId: 12 } },
  ].map((event, i) => ({ eventId: i + 1, eventTime: { seconds: 1_795_661_105 + i }, ...event }));
  try {
    await Worker.runReplayHistory({ workflowBundle: bundle }, { events }, `cancelled/${type}`);
    return null;
  } catch (error) {
    return error instanceof Error ? `${error.message}; ${String(error.cause)}` : String(error);
  }
}
