/** Builds a rollout's status: its state, and the requests that are possible now. */
import { decisionText } from '../../core/decisions/decision.ts';
import { totalEffect, type WithEffect } from '../../core/migration/compaction.ts';
import { resumeCommand } from '../../core/situation/commands.ts';
import type { ClusterStanding, ClusterStatus, RolloutWaiting } from '../messages.ts';
import { storeWaiting } from '../shared/audit-log.ts';
import { isHeld, runHolds } from '../shared/decisions.ts';
import { shownGates } from '../shared/gate-rules.ts';
import { shownAccounts } from './accounts.ts';
import { attentionOf } from './attention.ts';
import { departedOf, departureAdvice } from './departure-advice.ts';
import {
  canBeSkipped,
  canGoBack,
  isRetrying,
  isWaitingPaused,
  memberEffect,
  memberStatus,
  type Member,
} from './members.ts';
import { isOver, outcomeOf, rollsBackAll } from './parts/stages.ts';
import {
  decisionAbout,
  goingBack,
  isChecked,
  membersAt,
  retriedByResume,
  rolloutOf,
  stageOf,
  undoableRollbacks,
  type ClusterState,
} from './state.ts';

export function clusterStatus(state: ClusterState, nowMs: number): ClusterStatus {
  const { order, refusals } = state.checks;
  const { bytesPerSecond } = state.controls;
  const [heldBy] = runHolds(state);
  const { missing } = state.log;
  if (state.rollout === null && missing) throw new Error(`${missing.reason}. ${missing.remedy}`);
  return {
    rollout: rolloutOf(state),
    stage: stageOf(state, nowMs),
    members: state.members.map(memberStatus),
    order: [...order],
    waiting: shownWait(state),
    refusals: [...refusals],
    paused: heldBy !== undefined,
    ...(heldBy && { heldBy }),
    accounts: shownAccounts(state),
    bytesPerSecond,
    actions: actionsOf(state),
    outcome: outcomeOf(state),
    ...clusterEffect(state),
    ...refusalOf(state),
    ...shownGates(state),
    ...attentionOf(state),
    ...(departedOf(state).length > 0 && { departed: departedOf(state) }),
  };
}

/** Says who has left the group, and what to do about it; null if no member has. */
export function departureOf(state: ClusterState): Pick<RolloutWaiting, 'reason' | 'remedy'> | null {
  const advice = departureAdvice(state);
  return advice && { reason: advice.reason, remedy: advice.remedy };
}

/** The wait with a current remedy, because a request may have arrived since the loop decided. */
function shownWait(state: ClusterState): RolloutWaiting | null {
  const waiting = waitingOf(state);
  const isOfSoak = waiting?.kind === 'soak' || waiting?.kind === 'finalize';
  if (isOfSoak && goingBack(state).length > 0 && departureOf(state) === null) return null;
  if (waiting?.kind !== 'stopped' || departureOf(state) !== null) return waiting;
  return { ...waiting, remedy: stoppedRemedy(state) };
}

/** Why the rollout waits for an operator because of this member. */
export function whyStopped(state: ClusterState, member: Member): string {
  const back = member.stage === 'rolled-back' && decisionAbout(state, member, 'rolled-back');
  return `${member.spec.member}: ${back ? decisionText(back) : (member.reason ?? member.stage)}`;
}

/** Names the requests that a rollout accepts after a member has failed or was rolled back. */
export function stoppedRemedy(state: ClusterState): string {
  const skip = membersAt(state, 'failed', 'rolled-back').some(canBeSkipped) ? 'skip it, ' : '';
  const back = state.members.some(canGoBack) ? 'roll back, ' : '';
  const lift = retriedByResume(state).length === 0 ? undoableRollbacks(state) : [];
  const again =
    lift.length === 0
      ? 'resume to try again'
      : `migrate it again with "${resumeCommand(state.subject, { lift })}"`;
  return `${again}, ${skip}${back}or abandon`;
}

function refusalOf(state: ClusterState): Pick<ClusterStatus, 'finalizeRefusal'> {
  const { refusal } = state.finalizing;
  if (refusal === undefined || isOver(state)) return {};
  const { reason, remedy, code, atMs } = refusal;
  return { finalizeRefusal: { reason, remedy, code, atMs } };
}

/**
 * Summarizes what the rollout waits for.
 * @param isIdle the workflow's loop waits, and its orders have arrived
 */
export function clusterStanding(state: ClusterState, isIdle: boolean): ClusterStanding {
  const kind = isIdle && state.log.lines.length === 0 ? (state.waiting?.kind ?? null) : null;
  return {
    waitsFor: kind === 'failed' && holdsLeader(state) ? 'step-downs' : kind,
    isRollingBack: rollsBackAll(state),
    mayFinalize: membersAt(state, 'soaking').some(({ ordered }) => ordered.final === null),
    ...(state.finalizing.refusal?.repeatsFor === null && {
      refusedMs: state.finalizing.refusal.atMs,
    }),
    undecided: membersAt(state, 'failed', 'rolled-back').map(({ spec, migrationId }) => ({
      member: spec.member,
      migrationId,
    })),
    retried: state.members.filter(isRetrying).map(({ spec }) => spec.member),
  };
}

export function holdsLeader(state: ClusterState): boolean {
  const { round } = state.transfer;
  return round?.isHeld === true && (round.isRollback || goingBack(state).length === 0);
}

export function clusterEffect({ members }: ClusterState): WithEffect {
  return totalEffect(members.map(memberEffect));
}

/**
 * Says why the rollout waits. A store that accepts no lines blocks everything that follows, except
 * requests that only pause.
 */
export function waitingOf(state: ClusterState): RolloutWaiting | null {
  const { log } = state;
  const waiting = state.waiting && { ...state.waiting, ...departureOf(state) };
  // Not `failed`, because a fleet would free the slot although the rollout continues by itself.
  if (log.missing && log.problem === null) return { kind: 'host-unreachable', ...log.missing };
  if (log.problem === null) return waiting;
  const { sinceMs } = log.problem;
  const store = storeWaiting(log.problem.reason);
  if (waiting?.kind !== 'paused') return { ...store, sinceMs };
  const reason = `${waiting.reason}; ${store.reason}`;
  return { ...waiting, reason, remedy: `${waiting.remedy}; ${store.remedy}` };
}

/**
 * Whether the rollout still awaits the approval for its first stop, which a rollback then declines.
 */
export function mayDecline(state: ClusterState): boolean {
  return state.controls.approvedBy === null && membersAt(state, 'pending').length > 0;
}

function actionsOf(state: ClusterState): string[] {
  if (isOver(state) || state.controls.abandon !== null) return [];
  const { members } = state;
  const paused = isHeld(state);
  const isUndecided = membersAt(state, 'failed', 'rolled-back').length > 0;
  const needsResume =
    paused || isUndecided || state.fleet.needsSlot || members.some(isWaitingPaused);
  const isChecking = !isChecked(state) && membersAt(state, 'moving').length === 0;
  return [
    ...(paused ? [] : ['pause']),
    ...(needsResume || isChecking || state.waiting?.kind === 'failed' ? ['resume'] : []),
    ...(state.controls.approvedBy === null ? ['approve'] : []),
    ...(members.some(canBeSkipped) || departedOf(state).length > 0 ? ['skip'] : []),
    ...(members.some(canGoBack) || mayDecline(state) ? ['rollback'] : []),
    ...(membersAt(state, 'soaking').length > 0 ? ['complete'] : []),
    'throttle',
    'abandon',
  ];
}
