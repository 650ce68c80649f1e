/** Makes a migration's state, unless it continues as new, and installs its handlers. */
import { CancellationScope } from '@temporalio/workflow';

import type { MigrateReplicaRequest } from '../messages.ts';
import { AuditLog } from '../shared/audit-log.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { MigrationLog } from './audit-lines.ts';
import { takeHandedOver } from './handed-over.ts';
import { KeptHolds } from './kept-holds.ts';
import { cancelReplica, serveReplica } from './requests.ts';
import { ReplicaState } from './state.ts';

export function begin(request: MigrateReplicaRequest | { readonly state: ReplicaState }): {
  state: ReplicaState;
  log: MigrationLog;
  kept: KeptHolds;
} {
  const state = 'state' in request ? request.state : new ReplicaState(request, Date.now());
  if ('input' in request) takeSigned(state, request);
  if ('input' in request && request.handedOver) takeHandedOver(state, request.handedOver);
  const lines = new AuditLog<never>(state, () => {});
  const log = new MigrationLog(state, lines);
  if ('input' in request) log.started(request.resumedBy);
  const kept = new KeptHolds(state, log, lines);
  serveReplica(state, log, () => kept.untilRequestsStored());
  CancellationScope.current().cancelRequested.catch(() => cancelReplica(state));
  return { state, log, kept };
}
