/** Applies the news from a fleet's clusters to the rollout's state. */
import type { ClusterResult } from '../../activities/contract.ts';
import { decisionText, isByPerson } from '../../core/decisions/decision.ts';
import { fleetWorkflowId } from '../../core/ids.ts';
import { allowsNoFailure } from '../../core/migration/fleet-plan.ts';
import { answerCommand } from '../../core/situation/commands.ts';
import { withoutOutput } from '../../core/text/without-output.ts';
import type { ClusterReport, Reasoned, SentClusterReport } from '../messages.ts';
import { takeReport, type FleetCluster } from './clusters.ts';
import { exchangeDecisions } from './decisions.ts';
import { addEffect, noteSeen } from './parts/tally.ts';
import {
  clusterNamed,
  deadlineMsOf,
  noteEnded,
  notify,
  rollbackOf,
  sendOrder,
  type FleetState,
} from './state.ts';

/** Ends the cluster for this rollout, and queues its result for the store. */
export function endCluster(
  state: FleetState,
  member: FleetCluster,
  ending: Omit<ClusterResult, 'cluster'>,
): void {
  const result = { cluster: member.cluster, ...ending };
  noteEnded(state, member.position, result);
  Object.assign(member, { standing: 'ended', counts: false });
  state.endings = [...state.endings, result];
  state.news += 1;
}

/** Ends a cluster that could not begin, and notifies (ROLL-7). */
export function skipBlocked(state: FleetState, member: FleetCluster, reason: string | null): void {
  endCluster(state, member, { outcome: 'skipped', reason });
  notify(
    state,
    'failed',
    `${member.cluster} was skipped, and is unchanged: ${withoutOutput(reason ?? '')}`,
  );
}

/** Halts the cluster until an operator has decided, and notifies. */
export function failCluster(state: FleetState, member: FleetCluster, reason: string): void {
  const counts = !member.rollingBack;
  Object.assign(member, { standing: 'failed', counts, retry: false, isRetried: undefined, reason });
  notifyOfFailure(state, member, reason);
  state.news += 1;
}

function notifyOfFailure(state: FleetState, { cluster }: FleetCluster, reason: string): void {
  const { fleet, policy } = state.request;
  const halt = allowsNoFailure(policy) ? `, and the fleet ${fleet} begins no further cluster` : '';
  const advice = `Fix the cause, then run "${answerCommand(fleetWorkflowId(fleet), 'resume')}".`;
  notify(state, 'failed', `${cluster} failed${halt}: ${withoutOutput(reason)}. ${advice}`);
}

/** Marks the cluster to be started again once its slots are free. */
export function startAgain(state: FleetState, member: FleetCluster): void {
  Object.assign(member, { standing: 'failed', retry: true, absent: true });
  state.news += 1;
}

/**
 * Notes that its workflow is gone without a last report. The first time it is started again, and
 * continues from its machines' records. After that, an operator is asked.
 */
export function loseCluster(state: FleetState, member: FleetCluster, reason: string): void {
  if (member.standing === 'ended' || member.absent) return;
  const isFirst = member.lost === 0 && member.standing !== 'failed';
  if (member.standing === 'under-way' || member.standing === 'failed') member.mayBeDown = true;
  Object.assign(member, { lost: member.lost + 1, absent: true });
  if (isFirst) startAgain(state, member);
  else failCluster(state, member, reason);
}

/**
 * Whether it was started again after a rollback, and no new workflow has reported. The start may
 * have found the earlier workflow, which was still closing, and whose end then counts only once.
 */
export function awaitsNewRun({ standing, report }: FleetCluster): boolean {
  return standing === 'under-way' && report?.outcome === 'rolled-back';
}

export function receiveReport(state: FleetState, report: SentClusterReport, nowMs: number): void {
  const member = clusterNamed(state, report.cluster);
  if (member === undefined || report.rolloutId !== state.request.rolloutId) return;
  if (awaitsNewRun(member) && report.outcome === 'rolled-back' && report.seq > 1) return;
  const hadFailed = member.standing === 'failed';
  if (!takeReport(member, report, nowMs)) return;
  state.news += 1;
  if (report.outcome === null) exchangeDecisions(state, member, report.decisions);
  continueRequests(state, member, report);
  // An operator has cancelled the rollback, and resumed the cluster. Only an order reverses that.
  const goesForward = report.stage === 'moving' || report.stage === 'soaking';
  if (hadFailed && member.rollingBack && goesForward)
    Object.assign(member, { standing: 'failed', reason: 'it migrates instead of rolling back' });
  // Freed space is counted when a cluster ends. Downtime is counted now, whatever the outcome.
  const { downtimeMs } = report.effect ?? {};
  if (downtimeMs !== undefined) addEffect(state, { downtimeMs });
  const hasSoaked = member.standing === 'soaked' || report.outcome === 'finalized';
  if (member.isDeleted) noteSeen(state, 'hasSeenDeletion');
  else if (hasSoaked && report.moved > 0) noteSeen(state, 'hasSoaked');
  if (report.outcome !== null) receiveEnd(state, member, report, nowMs);
}

/** Sends the requests that an interrupted workflow had not sent, and forgets the finished ones. */
function continueRequests(state: FleetState, member: FleetCluster, report: ClusterReport): void {
  const { standing, finalize, hasRefused } = member;
  const isSoaking = standing === 'soaking' || standing === 'soaked';
  if (standing === 'failed' && member.isRetried) member.retry = true;
  else if (isSoaking) member.isRetried = undefined;
  if (finalize === 'unsent' && isSoaking) requestFinalize(state, member);
  // A new workflow of the cluster reports no soak until it has found its members.
  const isFinding = standing === 'under-way' && report.waiting === null;
  const isOver = isSoaking ? finalize === 'sent' && hasRefused : !isFinding;
  if (isOver) member.finalize = undefined;
}

export function requestFinalize(state: FleetState, member: FleetCluster): void {
  member.finalize = 'sent';
  sendOrder(state, member, { order: 'complete' });
}

/** Halts a cluster that has rolled back without the fleet's order. */
export function endUnasked(state: FleetState, member: FleetCluster, rollback: Reasoned): void {
  Object.assign(member, { absent: true, standing: 'failed', counts: true, retry: false });
  const reason = noteRolledBack(member, rollback);
  if (member.rolledBack === undefined) return failCluster(state, member, reason);
  notify(
    state,
    'waiting',
    `The fleet ${state.request.fleet} waits: ${member.cluster}: ${withoutOutput(reason)} (${rolledBackRemedy(state, member)})`,
  );
  state.news += 1;
}

/** @returns the cluster's new reason */
export function noteRolledBack(member: FleetCluster, rollback: Reasoned): string {
  member.rolledBack = isByPerson(rollback) ? rollback : undefined;
  member.reason = member.rolledBack
    ? decisionText({ ...rollback, kind: 'rolled-back' })
    : `it ended rolled-back: ${rollback.reason}`;
  return member.reason;
}

export function rolledBackRemedy(
  { request: { fleet } }: FleetState,
  { cluster }: FleetCluster,
): string {
  return `leave it so with "quorumshift fleet skip ${fleet} ${cluster}", or migrate it again with "quorumshift fleet resume ${fleet} --lift none --clusters ${cluster}"`;
}

/** Whether the report is of a running cluster whose failures this rollout will never notify. */
export function isUnfollowed(state: FleetState, report: SentClusterReport): boolean {
  if (report.outcome !== null) return false;
  if (report.rolloutId !== state.request.rolloutId) return true;
  const member = clusterNamed(state, report.cluster);
  if (member !== undefined) return member.standing === 'ended';
  // An unknown cluster may still be adopted until the search for running clusters is complete.
  return state.opening.is === 'fresh' || state.opening.is === 'adopted';
}

/** Applies a cluster's outcome. An outcome that nobody requested is a failure. */
function receiveEnd(
  state: FleetState,
  member: FleetCluster,
  report: SentClusterReport,
  nowMs: number,
): void {
  const { outcome, reason } = report;
  if (outcome === null) return;
  if (report.hasGivenUp === true) {
    if (report.isDeleted === true) endCluster(state, member, { outcome: 'skipped', reason });
    else skipBlocked(state, member, reason);
    return;
  }
  const isBack = member.rollingBack && outcome !== 'abandoned';
  // A cluster that was restarted without a slot may finish its rollback before its turn.
  const isEarly = rollbackOf(state) !== null && outcome === 'rolled-back';
  const isDone = isBack || isEarly || outcome === 'finalized' || outcome === 'partly';
  // At the deadline a cluster that has not been cut over rolls back.
  const isLate = outcome === 'rolled-back' && nowMs >= deadlineMsOf(state);
  if (isDone || isLate) {
    const { freedBytes } = report.effect ?? {};
    endCluster(state, member, { outcome, reason, ...(freedBytes !== undefined && { freedBytes }) });
    addEffect(state, report.effect);
    return;
  }
  if (outcome === 'rolled-back' && report.rollback)
    return endUnasked(state, member, report.rollback);
  member.absent = true;
  if (outcome === 'abandoned') member.mayBeDown = true;
  failCluster(state, member, `it ended ${outcome}: ${reason ?? 'by an operator'}`);
}
