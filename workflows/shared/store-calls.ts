/** Proxy of the control plane's own store. */
import { proxyActivities, workflowInfo } from '@temporalio/workflow';

import type { Notice, StoreActivities } from '../../activities/contract.ts';
import type { NoticeOfRun } from '../../control/notifications/notification-table.ts';
import { storeTaskQueue } from '../../core/ids.ts';

/**
 * The calls are idempotent and essential, so they are retried until the store is available. The
 * caller reports the wait.
 * @param startToCloseTimeout milliseconds, after which an attempt counts as lost with its process
 */
export function storeCalls(startToCloseTimeout = 30_000) {
  return proxyActivities<StoreActivities>({
    taskQueue: storeTaskQueue,
    startToCloseTimeout,
    retry: { initialInterval: 500, backoffCoefficient: 2, maximumInterval: 10_000 },
  });
}

/** Adds the run's id to a notification. By default, the run is that of the current workflow. */
export function ofRun(notice: Notice, given: NoticeOfRun = {}): Notice & NoticeOfRun {
  const { migrationId, rolloutId: runId = migrationId } = workflowInfo().memo ?? {};
  return { ...notice, ...(typeof runId === 'string' && { runId }), ...given };
}
