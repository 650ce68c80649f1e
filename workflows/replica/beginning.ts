/** Installs a migration's handlers, and starts writing to the audit log and the control store. */
import { CancellationScope, uuid4 } from '@temporalio/workflow';

import type { MigrationCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import type { MigrateReplicaRequest } from '../messages.ts';
import { AuditLog } from '../shared/audit-log.ts';
import { isCheckpoint, keepMarked } from '../shared/checkpoint.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { MigrationLog } from './audit-lines.ts';
import { checkpointOf, stateFrom, type Found } from './checkpoint.ts';
import { noteRollback, takeDecisions } from './decisions.ts';
import { cancelReplica, serveReplica } from './requests.ts';
import { ReplicaState } from './state.ts';
import { StoredMigration } from './stored-migration.ts';

export function begin(
  argument: MigrateReplicaRequest | MigrationCheckpoint,
  found: Found | undefined,
): { state: ReplicaState; log: MigrationLog; kept: StoredMigration } {
  const state = isCheckpoint(argument)
    ? stateFrom(argument, found, Date.now())
    : new ReplicaState(argument, Date.now());
  takeSigned(state, argument);
  if (!isCheckpoint(argument)) takeStart(state, argument);
  const log = new MigrationLog(state, new AuditLog<never>(state, () => {}));
  // After an abandon no start line is written, because that line would undo the abandon.
  if (found === undefined && state.decided.abandon === null)
    log.started(argument.resumedBy ?? null);
  if ('resume' in argument && argument.resume?.lift?.length)
    log.requested('resume', argument.resume);
  const kept = new StoredMigration(state, log);
  serveReplica(state, log, kept);
  keepMarked(argument, () => checkpointOf(state));
  CancellationScope.current().cancelRequested.catch(() => cancelReplica(state));
  return { state, log, kept };
}

function takeStart(state: ReplicaState, { decisions, rollback }: MigrateReplicaRequest): void {
  takeDecisions(state, decisions);
  if (rollback !== undefined) noteRollback(state, { ...rollback, operationId: uuid4() });
}
