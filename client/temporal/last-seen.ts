/** The last step that a closed run of a migration saw, for the run that replaces it (CUT-20). */
import type { WorkflowHandle } from '@temporalio/client';
import { defaultPayloadConverter } from '@temporalio/common';

import type { Marked } from '../../activities/contract.ts';

/**
 * Finds the last step that a run has seen its machine record. It reads the history, because a query
 * would depend on a control worker.
 */
export async function lastSeenBy(run: WorkflowHandle): Promise<Marked> {
  const { events } = await run.fetchHistory();
  const payloads = (events ?? []).flatMap(
    (event) =>
      (
        event.workflowExecutionStartedEventAttributes?.input ??
        event.activityTaskCompletedEventAttributes?.result
      )?.payloads ?? [],
  );
  return lastSeenIn(payloads.map((payload) => defaultPayloadConverter.fromPayload(payload)));
}

/**
 * Finds the newest mark in what a run has received.
 * @param received the run's argument, and then the results of its activities
 */
export function lastSeenIn(received: readonly unknown[]): Marked {
  const marks = (received as ((Marked & { state?: Marked }) | null | undefined)[]).flatMap(
    (one) => one?.lastSeen ?? one?.state?.lastSeen ?? [],
  );
  return { lastSeen: marks.at(-1) };
}
