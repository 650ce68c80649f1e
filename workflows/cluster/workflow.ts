/**
 * Migrates a cluster, member by member. The members' migrations are workflows of their own, which
 * outlive this one, and their machines' records say what has been done. So a run that follows one
 * that was terminated finds its members again, and continues.
 */
import {
  CancellationScope,
  condition,
  continueAsNew,
  setHandler,
  workflowInfo,
} from '@temporalio/workflow';

import { effectText, totalEffectText } from '../../core/migration/compaction.ts';
import { withoutOutput } from '../../core/text/without-output.ts';
import { whileDown } from '../../core/view/run-view.ts';
import {
  clusterStandingQuery,
  type MigrateClusterRequest,
  type MigrateClusterResult,
  type RolloutOutcome,
} from '../messages.ts';
import { carryOut, waitingSince } from '../shared/actions.ts';
import { keepShown } from '../shared/attributes.ts';
import { AuditLog } from '../shared/audit-log.ts';
import { serveKeptHolds } from '../shared/kept-holds.ts';
import { keepNotifying, waitEvent, type NoticeEvent } from '../shared/notices.ts';
import { Outbox } from '../shared/outbox.ts';
import { applyRequest, refuse } from '../shared/requests.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import {
  areAnswered,
  beginReading,
  beginStoring,
  keepStored,
  wasStored,
} from '../shared/stored-run.ts';
import { untilNews } from '../shared/wait-for-event.ts';
import type { ClusterAction } from './action.ts';
import { clusterActions } from './actions.ts';
import { attentionOf, isFollowed, needBehindWait, ownWaits } from './attention.ts';
import { clusterLine, startLine } from './audit-lines.ts';
import { watchDepartures } from './departures.ts';
import { presentClusterState, type HandedOver } from './earlier-state.ts';
import { HoldCheck, takeKeptHold } from './kept-holds.ts';
import { askAtOnce } from './member/contact.ts';
import { isGone } from './member/removal.ts';
import { isDown, isOpen, memberStatus } from './members.ts';
import { readMembership } from './membership.ts';
import { MemberMigrations } from './migrations.ts';
import { alarmMs, nextAction } from './next-action.ts';
import { takeOverCheck } from './parts/checks.ts';
import { forgetObstacle, noteWait } from './parts/early-end.ts';
import { requireSlot } from './parts/fleet-link.ts';
import { standingFreeze } from './parts/freezes.ts';
import { rescueByDefault } from './parts/rescues.ts';
import {
  becomeEnded,
  becomeRecording,
  endReasonOf,
  isOver,
  outcomeOf,
  rollbackOf,
} from './parts/stages.ts';
import { reportProblems } from './problems.ts';
import { reportToFleet } from './reports.ts';
import { cancelCluster, clusterRequests, serveCluster, type ClusterLog } from './requests.ts';
import { chooseRules, rules } from './rules.ts';
import { ClusterState, rolloutOf, showWait, stageOf, unreadRollout } from './state.ts';
import { clusterEffect, clusterStanding, departureOf, holdsLeader, waitingOf } from './status.ts';
import { readStored, storedCluster } from './stored-run.ts';

export async function migrateCluster(
  request: MigrateClusterRequest | { readonly state: HandedOver },
): Promise<MigrateClusterResult> {
  const state =
    'state' in request ? presentClusterState(request.state) : new ClusterState(request, Date.now());
  chooseRules(state);
  if ('rollout' in request) {
    takeSigned(state, request);
    if (request.needsSlot === true && rules.runsWithoutSlot(state)) requireSlot(state);
    if (request.rescues !== false && rules.rescuesByDefault(state)) rescueByDefault(state);
    beginReading(state);
  } else takeOverCheck(state);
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
  const holdCheck = new HoldCheck(state, log);
  const isReported = reportToFleet(state, outbox);
  const isShown = showCluster(state);
  const isNotified = notifyAbout(state);
  void readStored(state);
  void readMembership(state);
  void watchDepartures(state, log);
  void holdCheck.watchForLift();
  const { firstExecutionRunId: runId } = workflowInfo();
  // Only the run that started a migration is notified of its termination, so ask each one now.
  for (const member of state.members.filter(isOpen)) askAtOnce(member.contact);

  let isWaiting = false;
  setHandler(clusterStandingQuery, () =>
    clusterStanding(state, isWaiting && migrations.areDelivered),
  );
  let outcome: RolloutOutcome | null = null;
  while (outcome === null) {
    chooseRules(state);
    beginStoring(state);
    const action = nextAction(state, Date.now());
    show(state, action, Date.now());
    isWaiting = 'waiting' in action;
    if (action.do === 'end') ({ outcome } = action);
    else if (workflowInfo().continueAsNewSuggested) {
      await condition(() => migrations.areDelivered && areAnswered(state));
      return continueAsNew<typeof migrateCluster>({ state });
    } else if (holdCheck.delays(action)) await untilNews(state, alarmMs(state, Date.now()));
    else await carryOut(clusterActions, run, action);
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
  const why = reason === null ? '' : `: ${reason}`;
  const end = `${(state.rollout ?? unreadRollout(state)).rolloutId}: ${outcome}${why}`;
  log.add(clusterLine(state, { action: 'end', reason: end, key: runId }));
  await condition(() => log.isWritten && isStored());
  becomeEnded(state, outcome);
  await condition(() => migrations.areDelivered && isReported() && isShown() && isNotified());
  if (!areAnswered(state)) await condition(() => areAnswered(state));
  const members = state.members.map(({ spec, stage }) => [spec.member, stage] as const);
  return { outcome, reason, members: Object.fromEntries(members) };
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

/** Sets the status that is shown while `action` is carried out. */
function show(state: ClusterState, action: ClusterAction, nowMs: number): void {
  // Other actions leave the last wait on display, so that it does not vanish during each check.
  if (!('waiting' in action)) {
    if (state.waiting?.kind === 'frozen' && standingFreeze(state, nowMs) === undefined) {
      forgetObstacle(state);
      showWait(state, null);
    }
    return;
  }
  const { waiting } = action;
  noteWait(state, waiting, nowMs);
  // Keep showing the failure, or a fleet would count the cluster as running without a slot.
  const hidesFailure =
    state.waiting?.kind === 'failed' && ['paused', 'window', 'frozen'].includes(waiting.kind);
  if (hidesFailure && holdsLeader(state) && rules.keepsShowingHold()) return;
  showWait(state, { ...waiting, sinceMs: waitingSince(state.waiting, waiting, nowMs) });
}

/** @returns whether the present event has been notified */
function notifyAbout(state: ClusterState): () => boolean {
  if (!rules.notifies()) return () => true;
  const event = (): NoticeEvent | null => {
    const [outcome, reason] = [outcomeOf(state), endReasonOf(state)];
    const down = state.members.filter(isDown).map(({ spec }) => spec.member);
    const waiting =
      state.waiting && down.length > 0 ? whileDown(state.waiting, down) : state.waiting;
    const need = needBehindWait(state);
    if (need !== null) {
      const said = down.length > 0 && need.notice.key !== 'departed' ? whileDown(need, down) : need;
      return { ...need.notice, text: `${said.reason} (${said.remedy})` };
    }
    if (isFollowed(state)) {
      const isOwn = ownWaits.includes(waiting?.kind ?? '') && rules.notifiesInFleet();
      return isOwn ? waitEvent(waiting) : null;
    }
    if (!rules.showsWaits(state) && ['paused', 'wave-approval'].includes(waiting?.kind ?? ''))
      return null;
    if (outcome === null) return waitEvent(waiting);
    const { rolloutId } = state.rollout ?? unreadRollout(state);
    const why = reason === null ? '' : ` (${withoutOutput(reason)})`;
    const text = [
      `the rollout ${rolloutId} has ended: ${outcome}${why}`,
      ...effectLines(state),
    ].join('; ');
    return { key: 'ended', kind: 'ended', text };
  };
  const subject = workflowInfo().workflowId;
  const defers = (): boolean => rules.notifiesOnce(state) && state.rollout !== null;
  reportProblems(state);
  return keepNotifying(state.notices.events, { topic: 'run', subject, event, defers });
}

function effectLines(state: ClusterState): string[] {
  const ofMembers = state.members.map(memberStatus).flatMap(({ member, report, stage, reason }) => {
    const text = stage === 'finalized' && report === null ? reason : effectText(report?.effect);
    return text === null ? [] : `${member}: ${text}`;
  });
  return [totalEffectText(clusterEffect(state).effect) ?? [], ofMembers].flat();
}

function showCluster(state: ClusterState): () => boolean {
  const values = () => {
    if (departureOf(state) !== null) return { QuorumshiftState: 'waiting-failed' };
    const waiting = waitingOf(state);
    const stage = stageOf(state, Date.now());
    const isPaused = state.controls.paused && waiting?.kind === 'member' && rules.listsPause();
    const { attention } =
      rules.showsWaits(state) && state.log.problem === null ? attentionOf(state) : {};
    const kind = isPaused ? 'paused' : (attention ?? waiting)?.kind;
    return { QuorumshiftState: kind === undefined ? stage : `waiting-${kind}` };
  };
  const { searchAttributes = [] } = state.request;
  return keepShown(searchAttributes, { values, isOver: () => outcomeOf(state) !== null });
}
