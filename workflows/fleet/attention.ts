/**
 * What a fleet's clusters need a person for (OPS-14). A cluster reports and notifies of its own
 * needs. Only the fleet knows whether a pause is its own, and that another rollout is in its way.
 */
import { fleetWorkflowId } from '../../core/ids.ts';
import { allowsNoFailure } from '../../core/migration/fleet-plan.ts';
import { answerCommand } from '../../core/situation/commands.ts';
import { commandName } from '../../core/view/run-view.ts';
import { lastingMs, waitRuleOf } from '../../core/view/waits.ts';
import type { Attention, RolloutWaiting } from '../messages.ts';
import { isHeld } from '../shared/decisions.ts';
import { adviceFor } from '../shared/problems.ts';
import { holdAdvice } from './accounts.ts';
import { isPaused, isUnread, type FleetCluster, type Stall } from './clusters.ts';
import { rolledBackRemedy } from './results.ts';
import {
  clustersAt,
  deadlineMsOf,
  isResumed,
  notify,
  pauseOf,
  rollbackOf,
  stopOf,
  type FleetState,
} from './state.ts';

export function attentionOf(state: FleetState, member: FleetCluster): Attention | undefined {
  const { cluster, standing, report, retry, stall, heardMs } = member;
  const { fleet } = state.request;
  if (standing === 'ended') return undefined;
  if (member.isDeleted && report?.attention) {
    return {
      ...report.attention,
      remedy: `run "quorumshift fleet skip ${fleet} ${cluster}", or ${report.attention.remedy}`,
    };
  }
  if (report?.departed !== undefined) return report.attention;
  if (standing === 'failed') {
    if (retry || (rollbackOf(state) !== null && !member.rollingBack)) return undefined;
    const back = rollbackAdvice(state, member);
    if (back !== undefined) return { kind: 'stopped', ...back, sinceMs: heardMs };
    return {
      kind: 'failed',
      reason: member.reason ?? report?.reason ?? report?.waiting?.reason ?? 'a member failed',
      remedy: 'fix the cause and resume, or skip the cluster',
      next: answerCommand(fleetWorkflowId(fleet), 'resume'),
      sinceMs: report?.waiting?.sinceMs ?? heardMs,
    };
  }
  if (standing === 'foreign' && stall?.isNotified !== true) return undefined;
  return stallOf(state, member) ?? report?.attention;
}

/**
 * The advice for a halted cluster that has no failure, because a person has rolled back the cluster
 * or some of its members. A plain resume would change nothing there.
 */
export function rollbackAdvice(
  state: FleetState,
  member: FleetCluster,
): { reason: string; remedy: string; next: string } | undefined {
  const { cluster, absent, report, accounts = [] } = member;
  if (member.rolledBack !== undefined) {
    const next = `quorumshift fleet skip ${state.request.fleet} ${cluster}`;
    return { reason: member.reason ?? '', remedy: rolledBackRemedy(state, member), next };
  }
  const isDecided =
    accounts.some(({ staysBack }) => staysBack) && !accounts.some(({ hasFailed }) => hasFailed);
  if (absent || !isDecided || report?.waiting?.kind !== 'stopped') return undefined;
  const next = `quorumshift cluster status ${cluster}`;
  return { reason: report.waiting.reason, remedy: `"${next}" shows the choices`, next };
}

function stallOf(state: FleetState, member: FleetCluster): Attention | null {
  const { cluster, standing, reason, rollingBack, stall, heardMs } = member;
  const { fleet } = state.request;
  const sinceMs = stall?.sinceMs ?? heardMs;
  // A rollback pauses the clusters until their turn.
  if (isHeld(state) || (rollbackOf(state) !== null && !rollingBack)) return null;
  if (standing === 'foreign' && reason !== null) {
    const next = `quorumshift cluster status ${cluster}`;
    const remedy = `end that rollout, which "${next}" shows, or run "quorumshift fleet skip ${fleet} ${cluster}"`;
    return { kind: 'health', reason, remedy, next, sinceMs };
  }
  if (standing === 'failed' || standing === 'ended' || !isPaused(member)) return null;
  const advice = holdAdvice(state, [member]);
  return { kind: 'paused', ...advice, remedy: `end the pause with "${advice.next}"`, sinceMs };
}

/** A wait that only follows from failed clusters has been notified with them (OPS-18). */
export function notifyOfWait(state: FleetState, { kind, reason, remedy }: RolloutWaiting): void {
  const { request, log, clusters } = state;
  const isOfStore = log.problem !== null || log.missing !== undefined || clusters.some(isUnread);
  const isKnown =
    kind === 'budget' ? allowsNoFailure(request.policy) : kind === 'failed' && !isOfStore;
  if (isKnown) return;
  const { answer = 'status' } = waitRuleOf(kind);
  const next = answerCommand(fleetWorkflowId(request.fleet), commandName(answer));
  const { advice } = adviceFor(remedy, kind === 'stopped' ? holdAdvice(state).next : next);
  const effect = kind === 'budget' ? 'begins no further cluster' : 'waits';
  notify(state, 'waiting', `The fleet ${request.fleet} ${effect}: ${reason}${advice}`);
}

/** Notifies once of each pause, and each wait for another rollout, that has lasted. */
export function noteStalls(state: FleetState, nowMs: number): void {
  const note = (subject: { stall?: Stall | undefined }, text: string | null): void => {
    subject.stall = text === null ? undefined : (subject.stall ?? { sinceMs: nowMs });
    if (text === null || subject.stall === undefined || nowMs < noticeMs(subject)) return;
    subject.stall = { ...subject.stall, isNotified: true };
    notify(state, 'waiting', `The fleet ${state.request.fleet} waits: ${text}`);
  };
  const pause = pauseOf(state) !== null && stopOf(state) === null ? holdAdvice(state) : null;
  note(state.asked, pause && `${pause.reason} (run "${pause.next}")`);
  for (const member of state.clusters) {
    // The cluster is about to be skipped, and the skip is notified instead.
    if (member.standing === 'foreign' && nowMs >= skipMs(state, member) && !isHeld(state)) continue;
    const wait = stallOf(state, member);
    note(member, wait && `${member.cluster}: ${wait.reason} (${wait.remedy})`);
  }
}

function noticeMs({ stall }: { readonly stall?: Stall | undefined }): number {
  return stall === undefined || stall.isNotified ? Infinity : stall.sinceMs + lastingMs;
}

/**
 * When to skip a cluster that another rollout owns, like any cluster that cannot begin (ROLL-7).
 */
export function skipMs(state: FleetState, { stall, report }: FleetCluster): number {
  // Never skip a cluster that this rollout, or its lost workflow, may already have changed.
  if (stall === undefined || report !== null || isResumed(state)) return Infinity;
  const patienceMs = (state.request.policy.skipBlockedAfterSeconds ?? Infinity) * 1000;
  return Math.min(stall.sinceMs + patienceMs, deadlineMsOf(state));
}

/** The times at which a stall is notified or ended. */
export function stallTimes(state: FleetState): number[] {
  const skips = clustersAt(state, 'foreign').map((one) => skipMs(state, one));
  return [noticeMs(state.asked), ...state.clusters.map(noticeMs), ...skips].filter(Number.isFinite);
}
