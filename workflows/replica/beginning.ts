/**
 * Makes a migration's state from its request, or from the state that an earlier run has handed
 * over, and installs its handlers. Histories depend on the order of these calls.
 */
import { CancellationScope } from '@temporalio/workflow';

import type { MigrateReplicaRequest } from '../messages.ts';
import { rules as sharedRules } from '../shared/rules.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { MigrationLog } from './audit-lines.ts';
import { presentReplicaState, type FirstReplicaState } from './earlier-state.ts';
import { KeptHolds } from './kept-holds.ts';
import { cancelReplica, serveReplica } from './requests.ts';
import { chooseRules, rules } from './rules.ts';
import { ReplicaState } from './state.ts';

export function begin(
  request: MigrateReplicaRequest | { readonly state: ReplicaState | FirstReplicaState },
): { state: ReplicaState; log: MigrationLog; kept: KeptHolds } {
  const state =
    'state' in request ? presentReplicaState(request.state) : new ReplicaState(request, Date.now());
  chooseRules(state);
  if ('input' in request) takeSigned(state, request);
  if ('input' in request && request.heldBy !== undefined && sharedRules.remembersRuns()) {
    Object.assign(state, { paused: true, heldBy: request.heldBy });
    state.isRequested.pause = true;
  }
  if ('input' in request && request.rescues === true && rules.rescuesByDefault())
    state.rescues = true;
  const isSingle = 'input' in request && request.coordinator === undefined;
  const isAudited = isSingle && request.notifies === true && rules.writesAuditLog();
  if (isAudited) state.log = { lines: [], problem: null };
  const log = new MigrationLog(state);
  if (isAudited) log.started(request.resumedBy);
  serveReplica(state, log);
  const kept = new KeptHolds(state, log, 'input' in request && request.notifies === true);
  CancellationScope.current().cancelRequested.catch(() => cancelReplica(state));
  return { state, log, kept };
}
