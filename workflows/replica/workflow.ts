/**
 * Migrates one replica. The binding record on its machine says what is to be done next; this
 * workflow asks for it step by step, and waits where operators, the policy or the Raft group
 * require it. Nothing depends on this run, because a new run reads the record and continues.
 */
import { CancellationScope, condition, continueAsNew, workflowInfo } from '@temporalio/workflow';

import { commonFactsOf, factsOf } from '../../core/migration/step-facts.ts';
import { isInTransition } from '../../core/phases.ts';
import type { MigrateReplicaRequest, MigrateReplicaResult } from '../messages.ts';
import { waitingSince } from '../shared/actions.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { keepShown } from '../shared/attributes.ts';
import { failureOf } from '../shared/failures.ts';
import { Outbox } from '../shared/outbox.ts';
import { rules as sharedRules } from '../shared/rules.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { attempt } from './actions.ts';
import { MigrationLog } from './audit-lines.ts';
import { keepControlled } from './control.ts';
import { presentReplicaState, type FirstReplicaState } from './earlier-state.ts';
import { keepLocks, releaseLocks } from './group-locks.ts';
import { keepAlarmsRead } from './host-alarms.ts';
import { keepAlive, mayBeRescued, tellOfAbandon } from './keep-alive.ts';
import { KeptHolds } from './kept-holds.ts';
import { nextAction, type ReplicaAction } from './next-action.ts';
import { notifyAbout } from './notices.ts';
import { reportToRollout } from './reports.ts';
import { cancelReplica, serveReplica } from './requests.ts';
import { endReverted } from './reversion.ts';
import { chooseRules, rules } from './rules.ts';
import { countSoak } from './soak-time.ts';
import { watchingSpace } from './space-watch.ts';
import { phaseOf, ReplicaState, rollbackReasonOf } from './state.ts';
import { warningOf } from './status.ts';

export async function migrateReplica(
  request: MigrateReplicaRequest | { readonly state: ReplicaState | FirstReplicaState },
): Promise<MigrateReplicaResult> {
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
  // A cancelled workflow, too, ends with its result: how the replica was left.
  return CancellationScope.nonCancellable(() => migrate(state, log, kept));
}

async function migrate(
  state: ReplicaState,
  log: MigrationLog,
  kept: KeptHolds,
): Promise<MigrateReplicaResult> {
  const outbox = new Outbox();
  const run = { state, outbox, calls: agentCalls(state.input.host), claims: 0 };
  const isReported = reportToRollout(state, outbox);
  const isShown = showReplica(state);
  const lastNotice = notifyAbout(state);
  keepControlled(state);
  void keepAlive(state);
  void keepLocks(run);
  void keepAlarmsRead(state);
  const untilRead = kept.follow();
  if (untilRead !== null) await untilRead;

  let refusal: unknown = null;
  while (state.outcome === null && refusal === null) {
    chooseRules(state);
    countSoak(state, Date.now());
    const action = watchingSpace(state, nextAction(state, Date.now()), Date.now());
    show(state, action, Date.now());
    const auditOutcome = log.decided(action);
    if (action.do === 'end')
      Object.assign(state, { outcome: action.outcome, reason: action.reason });
    else if (workflowInfo().continueAsNewSuggested) {
      await condition(() => outbox.isEmpty);
      return continueAsNew<typeof migrateReplica>({ state });
    } else refusal = await attempt(run, action);
    auditOutcome();
  }

  endReverted(state);
  state.reason = refusal === null ? (state.reason ?? reasonOf(state)) : failureOf(refusal).reason;
  Object.assign(state, { stage: 'ended', waiting: null });
  log.ended();
  if (state.abandon !== null && mayBeRescued(state)) await tellOfAbandon(state);
  // A replica in transition keeps its locks. The lock's workflow checks this machine when another
  // migration requests one.
  if (state.outcome !== 'superseded' && !isInTransition(phaseOf(state))) await releaseLocks(run);
  if (!log.isWritten) await log.untilWritten();
  if (!kept.isWritten) await kept.untilWritten();
  await lastNotice();
  await condition(() => outbox.isEmpty && isReported() && isShown());
  if (state.outcome === null) throw refusal;
  return { outcome: state.outcome, reason: state.reason };
}

const queries: readonly ReplicaAction['do'][] = [
  'probe',
  'watch-space',
  'request-lock',
  'read-record',
  'roll-call',
  'check-stop',
  'read-node',
  'find-adoption',
  'read-local-pause',
  'read-freezes',
  'repeat-start',
];

/** Sets the status that is shown while `action` is carried out. */
function show(state: ReplicaState, action: ReplicaAction, nowMs: number): void {
  if (!('waiting' in action)) {
    // The shown wait stays while the machine is down, and during periodic queries. A soak's wait
    // ends as soon as a rollback or a finalize is decided, even if checks still follow.
    const isDecided = state.rollback !== null || (state.complete !== null && !state.node.seal);
    const isOver = isDecided && ['soak', 'finalize'].includes(state.waiting?.kind ?? '');
    const isPart = queries.includes(action.do) && !(isOver && rules.checksBeforeStop(state));
    if (!isPart && state.machine.away === null) state.waiting = null;
    return;
  }
  const { waiting } = action;
  state.waiting = waiting && { ...waiting, sinceMs: waitingSince(state.waiting, waiting, nowMs) };
}

function showReplica(state: ReplicaState): () => boolean {
  const values = () => ({
    QuorumshiftPhase: phaseOf(state) ?? state.stage,
    QuorumshiftState: listedState(state),
  });
  return keepShown(state.searchAttributes, { values, isOver: () => state.stage === 'ended' });
}

/** A copy that is paused is still a running step, so the workflow has no wait. */
function listedState({ waiting, paused, stage }: ReplicaState): string {
  if (waiting !== null) return `waiting-${waiting.kind}`;
  return paused && stage === 'running' && rules.listsPause() ? 'waiting-paused' : stage;
}

/** Explains the outcome by a warning of finalize, a request, or the difference that was found. */
function reasonOf(state: ReplicaState): string | null {
  const { abandon, results } = state;
  const difference = results.findLast(({ outcome }) => outcome === 'different');
  const finalized = results.findLast((result) => factsOf(result, 'finalize') !== null);
  return (
    (finalized && warningOf(finalized)) ??
    abandon?.reason ??
    rollbackReasonOf(state) ??
    (difference && commonFactsOf(difference).reason) ??
    null
  );
}
