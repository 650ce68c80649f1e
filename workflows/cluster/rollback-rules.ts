/** The rules of next-action.ts for members that roll back to their sources. Pure. */
import { decisionText } from '../../core/decisions/decision.ts';
import { isInTransition } from '../../core/phases.ts';
import { refusalsOf } from '../../core/raft/quorum.ts';
import { stopVerdict } from '../../core/raft/stop-verdict.ts';
import { resumeCommand } from '../../core/situation/commands.ts';
import { waitFor } from '../shared/actions.ts';
import { runHolds } from '../shared/decisions.ts';
import { memberWait, paused, sendAgainMs, withoutSlot, type ClusterAction } from './action.ts';
import { atRisk, checkAgainMs, freshCheck } from './group-risk.ts';
import {
  candidateOf,
  isGoingBack,
  isOpen,
  needsOperator,
  type Member,
  type Rollback,
} from './members.ts';
import { decisionAbout, goingBack, isPausedFor, membersAt, type ClusterState } from './state.ts';

/**
 * Rolls members back one at a time, the most recently cut over first. A member in progress rolls
 * back before a member that is serving.
 */
export function toRollBack(state: ClusterState, nowMs: number): ClusterAction | null {
  const queue = goingBack(state);
  const begun = queue.filter(({ back }) => back?.sentMs !== null);
  const first = queue.find((one) => one.stage !== 'soaking' || begun.includes(one)) ?? queue[0];
  const action = inTurn(state, first, nowMs);
  if (action?.do !== 'wait' || action === paused || action === withoutSlot) return action;
  // An order that has had no effect is resent, even if it is not that member's turn.
  const others = begun.filter((one) => one !== first).map((one) => inTurn(state, one, nowMs));
  // If the member that holds the group's lock needs an operator, show that as the rollout's wait.
  const cause = first?.report?.waiting?.kind === 'lease' ? untilRepaired(state, first) : null;
  const wait = cause?.do === 'wait' ? { ...action, waiting: cause.waiting } : action;
  return others.find((one) => one?.do !== 'wait') ?? outOfTurn(state, wait, nowMs);
}

/**
 * Lets a member roll back out of turn. The member whose turn it is may be waiting for a healthy
 * group, which only another member's rollback restores (AVAIL-2). A member that does not vote
 * therefore rolls back at once. An unhealthy member that the group can spare rolls back if no other
 * member is making progress. The member's migration repeats this check under the group's lock.
 */
function outOfTurn(
  state: ClusterState,
  wait: ClusterAction & { readonly do: 'wait' },
  nowMs: number,
): ClusterAction {
  const waiting = goingBack(state).filter(
    (one) => one.back?.sentMs === null && !isPaused(state, one),
  );
  if (waiting.length === 0) return wait;
  const group = freshCheck(state, nowMs);
  if (group === null) return { do: 'check-group' };
  const isStalled = state.members.filter(isOpen).every(({ report, back }) => {
    const isBusy = isInTransition(report?.phase ?? null) || back?.sentMs != null;
    return !isBusy || report?.waiting?.kind === 'lease';
  });
  const next = waiting.find((one) => {
    const question = { ...candidateOf(one), isRollback: true, isLocked: true };
    const { isAbsent, refusals } = stopVerdict(group, question);
    const isUnwell = refusalsOf(group, candidateOf(one)).some(
      ({ member }) => member === one.spec.member,
    );
    return isAbsent || (isStalled && isUnwell && refusals.length === 0);
  });
  if (next?.back != null) return goBack(next, next.back, nowMs);
  const untilMs = Math.min(wait.untilMs ?? Infinity, checkAgainMs(state, wait.waiting, nowMs));
  return { ...wait, untilMs };
}

function isPaused(state: ClusterState, { back }: Member): boolean {
  const isLater = runHolds(state).some(({ id }) => back?.passes?.includes(id) !== true);
  return isPausedFor(state, isLater ? 'earlier-rollback' : 'rollback');
}

function inTurn(
  state: ClusterState,
  member: Member | undefined,
  nowMs: number,
): ClusterAction | null {
  if (member?.back == null) return null;
  if (isPaused(state, member) && member.back.sentMs === null) return paused;
  const abandon = decisionAbout(state, member, 'abandoned');
  if (abandon !== undefined) {
    const reason = `${member.spec.member} cannot roll back: ${decisionText(abandon)}`;
    const remedy = `run "${resumeCommand(abandon.subject, { lift: [abandon.id] })}"`;
    return waitFor({ kind: 'failed', reason, remedy });
  }
  const other = membersAt(state, 'moving').find((one) => one !== member);
  if (member.stage === 'soaking' && other !== undefined) {
    return goBack(other, { next: 'again', reason: 'another member is rolling back' }, nowMs);
  }
  if (member.stage === 'soaking' && member.back.sentMs === null) {
    if (state.fleet.needsSlot && member.back.by === state.fleet.coordinator) return withoutSlot;
    const risk = atRisk(state, member, { nowMs, isRollback: true });
    if (risk !== null) return (risk.do === 'wait' && untilRepaired(state, member)) || risk;
  }
  if (isStuck(state, member, nowMs)) {
    const isBack = member.report?.outcome === 'rolled-back';
    const did = isBack ? 'has rolled back after a failure' : 'cannot roll back';
    const reason = `${member.spec.member} ${did}: ${member.reason ?? ''}`;
    return waitFor({ kind: 'failed', reason, remedy: 'fix it, then resume' });
  }
  return goBack(member, member.back, nowMs);
}

/** A member that has failed in transition keeps the group unhealthy until an operator acts. */
function untilRepaired(state: ClusterState, { spec }: Member): ClusterAction | null {
  const failed = membersAt(state, 'failed').find(({ report, record }) => {
    const { phase = null, waiting, failed: hasRunFailed, outcome } = report ?? {};
    if (phase === null) return hasRunFailed === true && record.namesMigration === 'yes';
    return (
      isInTransition(phase) && (outcome !== null || needsOperator.includes(waiting?.kind ?? ''))
    );
  });
  if (failed === undefined) return null;
  const reason = `${spec.member} rolls back after ${failed.spec.member}, which has failed: ${failed.reason ?? ''}`;
  return waitFor({ kind: 'failed', reason, remedy: 'fix it, then resume' });
}

/**
 * Whether the member was ordered to roll back, and needs an operator. A failure from before that
 * order does not count.
 */
function isStuck(state: ClusterState, member: Member, nowMs: number): boolean {
  const { stage, back, report } = member;
  if (stage !== 'failed' || back?.sentMs == null) return false;
  if (!isOpen(member)) return true;
  const isOverdue = nowMs >= back.sentMs + sendAgainMs;
  const { kind = '', sinceMs = 0 } = report?.waiting ?? {};
  if (!needsOperator.includes(kind)) return isOverdue && !isGoingBack(member);
  // A forward step may have failed while the rollback order was in transit.
  const mayLackOrder = report?.rollingBack === false;
  return isOverdue || (sinceMs >= back.sentMs && !mayLackOrder);
}

/**
 * Orders a member to roll back, or waits for the rollback. The order is resent after a while,
 * because a member ignores an order that is not legal yet.
 */
export function goBack(
  member: Member,
  { next, reason, by = 'quorumshift' }: Pick<Rollback, 'next' | 'reason'> & { by?: string },
  nowMs: number,
): ClusterAction {
  const againMs = (member.back?.sentMs ?? 0) + sendAgainMs;
  const isSent = member.back?.sentMs != null && (nowMs < againMs || isGoingBack(member));
  if (!isSent) {
    return { do: 'roll-back', member: member.spec.member, back: { next, reason, by } };
  }
  const { waiting } = member.report ?? {};
  const but = waiting?.kind === 'lease' ? `, but waits: ${waiting.reason}` : '';
  const says = `is rolling back${next === 'out' ? '' : `: ${reason}`}${but}`;
  return memberWait(member, says, isGoingBack(member) ? Infinity : againMs);
}
