import { CancellationScope, isCancellation, proxyActivities, uuid4 } from '@temporalio/workflow';
import type { MigrateReplicaResult, MigrationRequest } from 'quorumshift/http';

import type * as activities from './activities.js';

const { start, awaitEnd, rollBack } = proxyActivities<typeof activities>({
  startToCloseTimeout: '1 day',
  heartbeatTimeout: '30s',
  retry: { maximumInterval: '10s' },
});

export async function moveReplica(request: MigrationRequest): Promise<MigrateReplicaResult> {
  // Each replay yields the same id, so a repeated start finds its migration.
  const migrationId = uuid4().replaceAll('-', '');
  // A cancelled start could still arrive, after the rollback had found nothing.
  const run = await CancellationScope.nonCancellable(() => start({ ...request, migrationId }));
  try {
    return await awaitEnd(run);
  } catch (error) {
    if (!isCancellation(error)) throw error;
    const result = await CancellationScope.nonCancellable(async () => {
      await rollBack(run);
      return awaitEnd(run);
    });
    if (result.outcome === 'rolled-back') throw error;
    return result; // The cancellation came too late.
  }
}
