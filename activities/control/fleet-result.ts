/** Waits for the end of a fleet's rollout, for a schedule's run that is no longer its parent. */
import { status } from '@grpc/grpc-js';
import { Context } from '@temporalio/activity';
import { isGrpcServiceError, WorkflowFailedError, type Client } from '@temporalio/client';

import { fail } from '../../core/errors.ts';
import { fleetWorkflowId } from '../../core/ids.ts';
import type { StoreActivities } from '../contract.ts';
import { describeWorkflow } from './describe-workflow.ts';

/** An attempt has 30 s. */
const waitMs = 20_000;

export async function fleetResult(
  client: Client,
  { fleet, rolloutId: id }: Parameters<StoreActivities['fleetResult']>[0],
): Promise<object | null> {
  const [workflowId, subject] = [fleetWorkflowId(fleet), `fleet ${fleet}`];
  const run = await describeWorkflow(client, workflowId);
  if (run?.memo?.['rolloutId'] !== id) throw fail('run.not-found', { id, subject });
  const result = () => client.workflow.result<() => Promise<object>>(workflowId, run.runId);
  return client
    .withAbortSignal(Context.current().cancellationSignal, () =>
      client.withDeadline(Date.now() + waitMs, result),
    )
    .catch((error: unknown) => {
      if (error instanceof WorkflowFailedError)
        throw fail('run.failed', { subject, reason: error.message });
      const cause = error instanceof Error ? error.cause : null;
      if (isGrpcServiceError(cause) && cause.code === status.DEADLINE_EXCEEDED) return null;
      throw error;
    });
}
