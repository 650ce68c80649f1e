/** Installs a migration's handlers, and starts what records it. */
import { CancellationScope } from '@temporalio/workflow';

import type { MigrationCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import type { MigrateReplicaRequest } from '../messages.ts';
import { AuditLog } from '../shared/audit-log.ts';
import { isCheckpoint, keepMarked } from '../shared/checkpoint.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { MigrationLog } from './audit-lines.ts';
import { checkpointOf, stateFrom, type Found } from './checkpoint.ts';
import { KeptHolds } from './kept-holds.ts';
import { cancelReplica, serveReplica } from './requests.ts';
import { ReplicaState } from './state.ts';

export function begin(
  argument: MigrateReplicaRequest | MigrationCheckpoint,
  found: Found | undefined,
): { state: ReplicaState; log: MigrationLog; kept: KeptHolds } {
  const state = isCheckpoint(argument)
    ? stateFrom(argument, found, Date.now())
    : new ReplicaState(argument, Date.now());
  takeSigned(state, argument);
  const lines = new AuditLog<never>(state, () => {});
  const log = new MigrationLog(state, lines);
  // A start line would say that the abandon was undone.
  if (found === undefined && state.decided.abandon === null)
    log.started(argument.resumedBy ?? null);
  const kept = new KeptHolds(state, log, lines);
  serveReplica(state, log, kept);
  keepMarked(argument, () => checkpointOf(state));
  CancellationScope.current().cancelRequested.catch(() => cancelReplica(state));
  return { state, log, kept };
}
