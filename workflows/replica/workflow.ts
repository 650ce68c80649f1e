/**
 * Migrates one replica: export, bootstrap, dual write, validate and cut over. The steps of these
 * phases, each beside its compensation, are in core/migration-steps.ts. The binding record on the
 * replica's machine names the next step, also in a rollback. The loop below requests it, and waits
 * where operators, the policy or the Raft group require that (next-action.ts). Nothing depends on
 * this run, because a new run reads the record and continues.
 */
import {
  allHandlersFinished,
  CancellationScope,
  condition,
  continueAsNew,
  workflowInfo,
} from '@temporalio/workflow';

import { isInTransition } from '../../core/phases.ts';
import type { MigrationCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import type { MigrateReplicaRequest, MigrateReplicaResult } from '../messages.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { failureOf } from '../shared/failures.ts';
import { GateRounds } from '../shared/gate-rounds.ts';
import { HoldCheck } from '../shared/hold-check.ts';
import { Outbox } from '../shared/outbox.ts';
import { attempt } from './actions.ts';
import type { MigrationLog } from './audit-lines.ts';
import { begin } from './beginning.ts';
import { checkpointOf, foundOf, type Found } from './checkpoint.ts';
import { keepControlled } from './control.ts';
import { soakQuestion } from './gates.ts';
import { keepLocks, releaseLocks } from './group-locks.ts';
import { holdQuestion } from './held.ts';
import { keepAlarmsRead } from './host-alarms.ts';
import { keepAlive, mayBeRescued, tellOfAbandon } from './keep-alive.ts';
import { nextAction } from './next-action.ts';
import { notifyAbout } from './notices.ts';
import { decideFirst } from './parts/decided.ts';
import { reportToRollout } from './reports.ts';
import { endReverted } from './reversion.ts';
import { reasonOf, show, showReplica } from './shown.ts';
import { countSoak } from './soak-time.ts';
import { watchingSpace } from './space-watch.ts';
import { phaseOf, type ReplicaState } from './state.ts';
import type { StoredMigration } from './stored-migration.ts';

export async function migrateReplica(
  argument: MigrateReplicaRequest | MigrationCheckpoint,
  found?: Found,
): Promise<MigrateReplicaResult> {
  const { state, log, kept } = begin(argument, found);
  // A cancelled workflow also ends with a result, which says in which state the replica was left.
  return CancellationScope.nonCancellable(() => migrate(state, log, kept));
}

async function migrate(
  state: ReplicaState,
  log: MigrationLog,
  kept: StoredMigration,
): Promise<MigrateReplicaResult> {
  const outbox = new Outbox();
  const holdCheck = new HoldCheck(state, holdQuestion(state));
  const run = { state, outbox, holdCheck, calls: agentCalls(state.input.host), claims: 0 };
  const isReported = reportToRollout(state, outbox);
  const isShown = showReplica(state);
  const lastNotice = notifyAbout(state);
  keepControlled(state);
  void keepAlive(state);
  void keepLocks(run);
  void keepAlarmsRead(state);
  const gates = new GateRounds(state);
  void gates.keepAsking(
    () => soakQuestion(state, Date.now()),
    (reason) => decideFirst(state, 'rollback', { by: 'quorumshift', reason }),
  );
  const untilRead = kept.read();
  if (untilRead !== null) await untilRead;

  let refusal: unknown = null;
  while (state.outcome === null && refusal === null) {
    countSoak(state, Date.now());
    const action = watchingSpace(state, nextAction(state, Date.now()), Date.now());
    show(state, action, Date.now());
    gates.askFor(action);
    const auditOutcome = log.decided(action);
    if (action.do === 'end')
      Object.assign(state, { outcome: action.outcome, reason: action.reason });
    else if (workflowInfo().continueAsNewSuggested) {
      await condition(() => outbox.isEmpty && allHandlersFinished());
      return continueAsNew<typeof migrateReplica>(checkpointOf(state), foundOf(state));
    } else refusal = await attempt(run, action);
    auditOutcome();
  }

  endReverted(state);
  state.reason = refusal === null ? (state.reason ?? reasonOf(state)) : failureOf(refusal).reason;
  Object.assign(state, { stage: 'ended', waiting: null });
  log.ended();
  if (state.decided.abandon !== null && mayBeRescued(state)) await tellOfAbandon(state);
  // A replica in transition keeps its locks. The lock's workflow checks this machine when another
  // migration requests the lock.
  if (state.outcome !== 'superseded' && !isInTransition(phaseOf(state))) await releaseLocks(run);
  await kept.untilWritten();
  await lastNotice();
  await condition(() => outbox.isEmpty && isReported() && isShown() && allHandlersFinished());
  if (state.outcome === null) throw refusal;
  return { outcome: state.outcome, reason: state.reason, ...state.log.ended };
}
