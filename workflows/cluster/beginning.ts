/**
 * Creates a rollout's initial state, installs its handlers, and starts writing to the audit log and
 * the control store.
 */
import { CancellationScope, workflowInfo } from '@temporalio/workflow';

import type { ClusterCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import type { MigrateClusterRequest } from '../messages.ts';
import { AuditLog } from '../shared/audit-log.ts';
import { isCheckpoint } from '../shared/checkpoint.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { keepStored, wasStored } from '../shared/stored-run.ts';
import { requestLine, startLine } from './audit-lines.ts';
import { stateFrom, storedCluster, type Found } from './checkpoint.ts';
import { takeDecisions } from './decisions.ts';
import { requireSlot } from './parts/fleet-link.ts';
import { isOver } from './parts/stages.ts';
import type { ClusterLog } from './requests.ts';
import { applyLogged, cancelCluster, serveCluster } from './serving.ts';
import { ClusterState } from './state.ts';

export function firstState(
  argument: MigrateClusterRequest | ClusterCheckpoint,
  found: Found | undefined,
): ClusterState {
  if (isCheckpoint(argument)) return stateFrom(argument, found, Date.now());
  const state = new ClusterState(argument, Date.now());
  takeSigned(state, argument);
  takeDecisions(state, argument.decisions);
  if (argument.needsSlot === true) requireSlot(state);
  return state;
}

/** @param isContinued the run has continued as new, so its start line is already written */
export function begin(
  state: ClusterState,
  isContinued: boolean,
): { log: ClusterLog; isStored: () => boolean } {
  const log: ClusterLog = new AuditLog(
    state,
    (asked) => applyLogged(state, asked),
    () => wasStored(state) || isOver(state),
  );
  const isStored = keepStored(state, () => storedCluster(state));
  // Requests may have arrived with the start, but the start line must come first. After an abandon
  // no start line is written, because that line would undo the abandon.
  if (state.rollout !== null && !isContinued && state.controls.abandon === null)
    log.add(startLine(state, workflowInfo().firstExecutionRunId));
  const { resume } = state.request;
  if (resume?.lift?.length) log.add(requestLine(state, { name: 'resume', given: resume }));
  serveCluster(state, log, isStored);
  CancellationScope.current().cancelRequested.catch(() => cancelCluster(state, log));
  return { log, isStored };
}
