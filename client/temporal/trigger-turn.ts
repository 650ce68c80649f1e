/**
 * Lets the triggers of a schedule take turns, whichever process sends them. Temporal names a run by
 * its second, so two triggers within one second would be one run. A turn is a workflow that no
 * worker runs, and that times out. Its start also gives the trigger Temporal's own time, which
 * servers up to 1.28 use instead of the caller's.
 */
import { setTimeout as delay } from 'node:timers/promises';

import { WorkflowExecutionAlreadyStartedError, type Client } from '@temporalio/client';

import { describeWorkflow } from '../../activities/control/describe-workflow.ts';

/** One second, and one more for the trigger to arrive. */
const turnMs = 2_000;
const lookMs = 200;

/** Waits for a turn. @returns Temporal's clock */
export async function triggerTurn(client: Client, schedule: string): Promise<() => Date> {
  const workflowId = `trigger/${schedule}`;
  for (; ; await delay(lookMs)) {
    try {
      const { firstExecutionRunId } = await client.workflow.start('triggerTurn', {
        workflowId,
        taskQueue: 'quorumshift-trigger-turns',
        workflowExecutionTimeout: turnMs,
      });
      const sinceMs = performance.now();
      const turn = await describeWorkflow(client, workflowId, firstExecutionRunId);
      const startMs = turn?.startTime.getTime() ?? Date.now();
      return () => new Date(startMs + performance.now() - sinceMs);
    } catch (error) {
      if (!(error instanceof WorkflowExecutionAlreadyStartedError)) throw error;
    }
  }
}
