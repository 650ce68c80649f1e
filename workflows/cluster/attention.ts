/**
 * Finds the reason why a rollout needs a person (OPS-14). The rollout's wait is not enough, because
 * it may only report that members are soaking or moving while one member is stuck.
 */
import { clusterWorkflowId } from '../../core/ids.ts';
import { answerCommand } from '../../core/situation/commands.ts';
import { withNames } from '../../core/text/advice.ts';
import { commandName, waitOf } from '../../core/view/run-view.ts';
import { lastingMs, waitRuleOf } from '../../core/view/waits.ts';
import type { Attention } from '../messages.ts';
import { isHeld, pauseAdvice, runHolds } from '../shared/decisions.ts';
import { waitEvent, type NoticeEvent } from '../shared/notices.ts';
import { clusterAccounts } from './accounts.ts';
import { departureAdvice } from './departure-advice.ts';
import { isOpen, isWaitingPaused, type Member } from './members.ts';
import { preflightCommand } from './parts/stages.ts';
import { clusterNameOf, type ClusterState } from './state.ts';

export interface Need extends Omit<Attention, 'sinceMs'> {
  readonly notice: Omit<NoticeEvent, 'text'>;
}

/**
 * The waits for which a cluster sends its own notification. A fleet only notifies about its
 * clusters' failures, pauses and ends.
 */
export const ownWaits: readonly string[] = ['approval', 'health', 'gate', 'host-unreachable'];

/** The kinds of wait that only say that members move or soak. */
const memberWaits: readonly string[] = ['member', 'soak', 'finalize'];

export function isFollowed({ fleet }: ClusterState): boolean {
  return fleet.coordinator !== null && !fleet.isUnfollowed;
}

export function hasPause(state: ClusterState): boolean {
  return isHeld(state) || state.members.some(isWaitingPaused);
}

/**
 * Returns the need that the status shows to an operator. A need that may resolve itself is shown
 * only once its notification has been sent.
 */
export function attentionOf(state: ClusterState): { attention?: Attention } {
  const found = needBehindWait(state) ?? needOfAlarm(state) ?? needOfWait(state);
  if (found === null || state.waiting === null) return {};
  const { notice, ...need } = found;
  if (notice.afterMs !== undefined && state.notices.events['run'] !== notice.key) return {};
  const remedy = withNames(need.remedy, { cluster: clusterNameOf(state) });
  return { attention: { ...need, remedy, sinceMs: state.waiting.sinceMs } };
}

/**
 * Returns a need for a person that the kind of the rollout's wait does not reveal; null if there is
 * none.
 */
export function needBehindWait(state: ClusterState): Need | null {
  const { waiting, finalizing } = state;
  const cluster = clusterNameOf(state);
  const left = departureAdvice(state);
  if (left !== null) return { ...left, notice: { key: 'departed', kind: 'failed' } };
  if (waiting === null) return null;
  if (finalizing.refusal && waiting.code === finalizing.refusal.code) {
    // An automatic finalize may succeed at its next attempt.
    const notice = { key: 'unfinalized', kind: 'failed', afterMs: 60_000 } as const;
    return {
      ...waiting,
      kind: 'finalize',
      next: `quorumshift cluster finalize ${cluster}`,
      notice,
    };
  }
  const pause = waitOf({ waiting, paused: hasPause(state) });
  if (pause?.kind === 'paused') {
    const { reason, next } = pauseAdvice(runHolds(state), clusterAccounts(state));
    const need = { kind: 'paused', reason, remedy: `run "${next}"`, next } as const;
    return isFollowed(state) ? null : ifItLasts('paused', need);
  }
  if (!memberWaits.includes(waiting.kind)) return null;
  return state.members.filter(isOpen).flatMap((one) => needOfMember(cluster, one) ?? [])[0] ?? null;
}

function needOfMember(cluster: string, { spec, report, foreign }: Member): Need | null {
  const { member, host } = spec;
  const { waiting, soakProblem } = report ?? {};
  const next = `quorumshift status ${cluster}/${member}`;
  const need = (kind: Need['kind'], reason: string, remedy: string): Need =>
    ifItLasts(`member/${member}`, { kind, reason: `${member}: ${reason}`, remedy, next });
  if (foreign !== null)
    return need(
      'health',
      `migration ${foreign.migrationId} is in the way`,
      `end it; see "${next}"`,
    );
  if (waiting && waitRuleOf(waiting.kind).person === 'if-it-lasts')
    return need(waiting.kind, waiting.reason, withNames(waiting.remedy, { cluster, member }));
  if (soakProblem == null) return null;
  const remedy = `start or repair the server and the agent on ${host}. If that machine is gone for good, remove the server from the Raft configuration.`;
  return need('health', `its checks in the soak do not pass: ${soakProblem}`, remedy);
}

/**
 * The rollout only shows an alarm, because the member's migration sends the notification (DUAL-8).
 */
function needOfAlarm(state: ClusterState): Need | null {
  const { waiting, members } = state;
  const found = members.find((one) => isOpen(one) && one.details.alarms !== undefined);
  if (found?.details.alarms === undefined || !waiting || !memberWaits.includes(waiting.kind))
    return null;
  const { member } = found.spec;
  const next = `quorumshift status ${clusterNameOf(state)}/${member}`;
  const reason = `alarm on ${member}: ${found.details.alarms.join(', ')}`;
  const notice = { key: 'alarm', kind: 'failed' } as const;
  return { kind: waiting.kind, reason, remedy: `follow "${next}"`, next, notice };
}

function ifItLasts(key: string, need: Omit<Need, 'notice'>): Need {
  return { ...need, notice: { key, kind: 'waiting', afterMs: lastingMs } };
}

export function needOfWait(state: ClusterState): Need | null {
  const { waiting } = state;
  const notice = waitEvent(waiting);
  if (waiting === null || notice === null) return null;
  if (isFollowed(state) && !ownWaits.includes(waiting.kind)) return null;
  const { answer = 'status' } = waitRuleOf(waiting.kind);
  const next =
    preflightCommand(state) ??
    answerCommand(clusterWorkflowId(clusterNameOf(state)), commandName(answer));
  return { ...waiting, next, notice };
}
