/**
 * Migrates a cluster, member by member. The loop below decides (next-action.ts), shows why it
 * waits, and acts. Each member's phases and compensations run in a workflow of its own (replica/),
 * which outlives this one, and its machine's record says what has been done. So after a
 * termination, a new workflow finds the members again, and continues.
 */
import {
  allHandlersFinished,
  CancellationScope,
  condition,
  continueAsNew,
  setHandler,
  workflowInfo,
} from '@temporalio/workflow';

import type { ClusterCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import {
  clusterStandingQuery,
  type MigrateClusterRequest,
  type MigrateClusterResult,
  type RolloutOutcome,
} from '../messages.ts';
import { carryOut } from '../shared/actions.ts';
import { keepMarked } from '../shared/checkpoint.ts';
import { GateRounds } from '../shared/gate-rounds.ts';
import { shownGates } from '../shared/gate-rules.ts';
import { HoldCheck } from '../shared/hold-check.ts';
import { Outbox } from '../shared/outbox.ts';
import { refuse } from '../shared/requests.ts';
import { untilNews } from '../shared/wait-for-event.ts';
import { clusterActions } from './actions.ts';
import { clusterLine } from './audit-lines.ts';
import { begin, firstState } from './beginning.ts';
import { checkpointOf, foundOf, readStored, type Found } from './checkpoint.ts';
import { endDecisions } from './decisions.ts';
import { watchDepartures } from './departures.ts';
import { endedMember } from './ended-members.ts';
import { finalizeQuestion, soakQuestion } from './gates.ts';
import { heldActionOf, holdQuestion } from './hold-question.ts';
import { askAtOnce } from './member/contact.ts';
import { isGone } from './member/removal.ts';
import { isOpen } from './members.ts';
import { readMembership } from './membership.ts';
import { MemberMigrations } from './migrations.ts';
import { alarmMs, nextAction } from './next-action.ts';
import { becomeEnded, becomeRecording, rollbackOf } from './parts/stages.ts';
import { reportToFleet } from './reports.ts';
import type { ClusterLog } from './requests.ts';
import { rollBack } from './rollbacks.ts';
import { notifyAbout, show, showCluster } from './shown.ts';
import { rolloutOf, showWait, unreadRollout, type ClusterState } from './state.ts';
import { clusterStanding } from './status.ts';
import { reportedDecisions } from '../shared/decisions.ts';

export async function migrateCluster(
  argument: MigrateClusterRequest | ClusterCheckpoint,
  found?: Found,
): Promise<MigrateClusterResult> {
  const state = firstState(argument, found);
  keepMarked(argument, () => checkpointOf(state));
  return rollOut(state, found !== undefined);
}

export function rollOut(state: ClusterState, isContinued: boolean): Promise<MigrateClusterResult> {
  const { log, isStored } = begin(state, isContinued);
  return CancellationScope.nonCancellable(() => migrate(state, log, isStored));
}

async function migrate(
  state: ClusterState,
  log: ClusterLog,
  isStored: () => boolean,
): Promise<MigrateClusterResult> {
  const outbox = new Outbox();
  const migrations = new MemberMigrations(state, outbox);
  const run = { state, migrations, log, isReadingWindow: false };
  const holdCheck = new HoldCheck(state, holdQuestion(state));
  const isReported = reportToFleet(state, outbox);
  const isShown = showCluster(state);
  const isNotified = notifyAbout(state);
  const gates = new GateRounds(state);
  watchGates(state, gates, log);
  void readStored(state);
  void readMembership(state);
  void watchDepartures(state, log);
  const { firstExecutionRunId: runId } = workflowInfo();
  // Only the run that started a migration is notified of its termination, so query each migration
  // now.
  for (const member of state.members.filter(isOpen)) askAtOnce(member.contact);

  let isWaiting = false;
  setHandler(clusterStandingQuery, () =>
    clusterStanding(state, isWaiting && migrations.areDelivered),
  );
  let outcome: RolloutOutcome | null = null;
  while (outcome === null) {
    const action = nextAction(state, Date.now());
    show(state, action, Date.now());
    isWaiting = 'waiting' in action;
    if (action.do === 'end') ({ outcome } = action);
    else if (workflowInfo().continueAsNewSuggested) {
      await condition(() => migrations.areDelivered && allHandlersFinished());
      return continueAsNew<typeof migrateCluster>(checkpointOf(state), foundOf(state));
    } else if (holdCheck.delays(heldActionOf(state, action)))
      await untilNews(state, alarmMs(state, Date.now()));
    else {
      gates.askFor(action);
      await carryOut(clusterActions, run, action);
    }
  }

  // The workflow ends only once its outcome is recorded, even after days, and refuses requests
  // meanwhile.
  const reason = whyEnded(state);
  becomeRecording(state, reason);
  showWait(state, null);
  if (state.takeover.conflict !== undefined) {
    const actual = `it was started with another input: ${state.takeover.conflict.difference}`;
    // This workflow's requests had no effect, and must not count for the rollout that owns the id.
    log.add(clusterLine(state, { action: 'refuse-start', reason: actual, key: runId }));
    await condition(() => log.isWritten && isStored() && migrations.areDelivered);
    refuse('rollout.conflict', { rollout: rolloutOf(state).rolloutId, actual });
  }
  if (outcome === 'abandoned') {
    for (const member of state.members.filter(isOpen)) await migrations.release(member);
  }
  const decided = reportedDecisions(state);
  // A fleet may start the cluster again under the same id, which is then a new run.
  if (outcome !== 'abandoned') endDecisions(state, () => true);
  const why = reason === null ? '' : `: ${reason}`;
  const { rolloutId: id } = state.rollout ?? unreadRollout(state);
  log.add({
    ...clusterLine(state, { action: 'end', reason: `${id}: ${outcome}${why}`, key: runId }),
    ending: {
      id,
      outcome,
      reason,
      endedMs: Date.now(),
      members: state.members.map(endedMember),
      ...decided,
      ...shownGates(state),
    },
  });
  await condition(() => log.isWritten && isStored());
  becomeEnded(state, outcome);
  await condition(() => migrations.areDelivered && isReported() && isShown() && isNotified());
  await condition(allHandlersFinished);
  const members = state.members.map(({ spec, stage }) => [spec.member, stage] as const);
  return { outcome, reason, members: Object.fromEntries(members), ...state.log.ended };
}

function watchGates(state: ClusterState, gates: GateRounds, log: ClusterLog): void {
  void gates.keepAsking(() => finalizeQuestion(state, Date.now()));
  void gates.keepAsking(
    () => soakQuestion(state),
    (reason) => {
      log.add(clusterLine(state, { action: 'stop', reason, key: `${Date.now()}` }));
      rollBack(state, null, { by: 'quorumshift', reason });
    },
  );
}

function whyEnded(state: ClusterState): string | null {
  if (state.takeover.conflict !== undefined) return null;
  const givenUp = state.members.find((one) => isGone(one))?.removal.givenUpAsGone;
  return (
    (state.controls.abandon ?? rollbackOf(state) ?? givenUp)?.reason ??
    state.earlyEnd.reason ??
    null
  );
}
