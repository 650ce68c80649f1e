/** Makes a rollout's state, unless it continues as new, and installs its handlers. */
import { CancellationScope, workflowInfo } from '@temporalio/workflow';

import type { MigrateClusterRequest } from '../messages.ts';
import { AuditLog } from '../shared/audit-log.ts';
import { serveKeptHolds } from '../shared/hold-check.ts';
import { applyRequest } from '../shared/requests.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { keepStored, wasStored } from '../shared/stored-run.ts';
import { startLine } from './audit-lines.ts';
import { takeKeptHold } from './kept-holds.ts';
import { requireSlot } from './parts/fleet-link.ts';
import { isOver } from './parts/stages.ts';
import { cancelCluster, clusterRequests, serveCluster, type ClusterLog } from './requests.ts';
import { ClusterState, unreadRollout } from './state.ts';
import { storedCluster } from './stored-run.ts';

export function begin(request: MigrateClusterRequest | { readonly state: ClusterState }): {
  state: ClusterState;
  log: ClusterLog;
  isStored: () => boolean;
} {
  const state = 'state' in request ? request.state : new ClusterState(request, Date.now());
  if ('rollout' in request) {
    takeSigned(state, request);
    if (request.needsSlot === true) requireSlot(state);
  }
  const log: ClusterLog = new AuditLog(
    state,
    (asked) => applyRequest(state, clusterRequests, asked),
    () => wasStored(state) || isOver(state),
  );
  const isStored = keepStored(state, () => storedCluster(state));
  // Requests may have arrived with the start, but the start's line comes first.
  const { firstExecutionRunId: runId } = workflowInfo();
  if (state.rollout !== null) log.add(startLine(state, runId));
  serveCluster(state, log, isStored);
  serveKeptHolds(
    () => (state.rollout ?? unreadRollout(state)).rolloutId,
    (hold) => takeKeptHold(state, log, hold),
  );
  CancellationScope.current().cancelRequested.catch(() => cancelCluster(state, log));
  return { state, log, isStored };
}
