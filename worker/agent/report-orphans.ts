/** Reports to Temporal, when an agent starts, which attempts died with the previous agent. */
import { ActivityCompletionError, ActivityNotFoundError, type Client } from '@temporalio/client';
import { ApplicationFailure, NamespaceNotFoundError } from '@temporalio/common';

import { reportOrphans } from '../../activities/orphaned-attempts.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';

/** @param why the text that a status shows for the attempt */
export async function failOrphanedAttempts(
  client: Client,
  stateDir: string,
  why = 'the agent has restarted',
): Promise<void> {
  await reportOrphans(nodeFileLayer, stateDir, async (taskToken) => {
    try {
      const failure = ApplicationFailure.retryable(why, 'agent.restarted');
      await client.activity.fail(taskToken, failure);
    } catch (error) {
      // The attempt ended long ago, Temporal already knows, or the token is from another server
      // (its database was lost). If a live attempt could not be reported, its heartbeat times out.
      if (error instanceof ActivityNotFoundError || error instanceof NamespaceNotFoundError) return;
      if (!(error instanceof ActivityCompletionError)) throw error;
    }
  });
}
