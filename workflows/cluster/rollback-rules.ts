/** The rules of next-action.ts for members that roll back to their sources. Pure. */
import { isInTransition } from '../../core/phases.ts';
import { waitFor } from '../shared/actions.ts';
import { memberWait, paused, sendAgainMs, type ClusterAction } from './action.ts';
import { atRisk } from './group-risk.ts';
import { isGoingBack, isOpen, needsOperator, type Member, type Rollback } from './members.ts';
import { rules } from './rules.ts';
import { goingBack, membersAt, type ClusterState } from './state.ts';

/**
 * One at a time, the newest first. A member in progress rolls back before a member that is serving.
 */
export function toRollBack(state: ClusterState, nowMs: number): ClusterAction | null {
  const [member] = goingBack(state);
  if (member?.back == null) return null;
  const isHeld =
    state.paused && state.pauses > (member.back.pauses ?? 0) && rules.pausesRollback(state);
  if (isHeld && member.back.sentMs === null) return paused;
  const other = membersAt(state, 'moving').find((one) => one !== member);
  if (member.stage === 'soaking' && other !== undefined) {
    return goBack(other, { next: 'again', reason: 'another member is rolling back' }, nowMs);
  }
  if (member.stage === 'soaking' && member.back.sentMs === null) {
    const risk = atRisk(state, member, { nowMs, isRollback: true });
    if (risk !== null) return (risk.do === 'wait' && untilRepaired(state, member)) || risk;
  }
  if (isStuck(state, member, nowMs)) {
    const reason = `${member.spec.member} cannot roll back: ${member.reason ?? ''}`;
    return waitFor({ kind: 'failed', reason, remedy: 'fix it, then resume' });
  }
  return goBack(member, member.back, nowMs);
}

/** A member that has failed in transition keeps the group unhealthy until an operator acts. */
function untilRepaired(state: ClusterState, { spec }: Member): ClusterAction | null {
  const failed = membersAt(state, 'failed').find(({ report, isRecorded }) => {
    const { phase = null, waiting, failed: hasRunFailed, outcome } = report ?? {};
    if (phase === null) return hasRunFailed === true && isRecorded === 'yes';
    return (
      isInTransition(phase) && (outcome !== null || needsOperator.includes(waiting?.kind ?? ''))
    );
  });
  if (failed === undefined || !rules.namesFailedObstacle(state)) return null;
  const reason = `${spec.member} rolls back after ${failed.spec.member}, which has failed: ${failed.reason ?? ''}`;
  return waitFor({ kind: 'failed', reason, remedy: 'fix it, then resume' });
}

/**
 * It was ordered to roll back, and needs an operator. A failure from before that order does not
 * count.
 */
function isStuck(state: ClusterState, member: Member, nowMs: number): boolean {
  const { stage, back, report } = member;
  if (stage !== 'failed' || back?.sentMs == null) return false;
  if (!rules.ignoresEarlierFailure(state)) return !isGoingBack(member);
  if (!isOpen(member)) return true;
  const isOverdue = nowMs >= back.sentMs + sendAgainMs;
  const { kind = '', sinceMs = 0 } = report?.waiting ?? {};
  if (needsOperator.includes(kind)) return isOverdue || sinceMs >= back.sentMs;
  return isOverdue && !isGoingBack(member);
}

/** The order is resent after a while, because a member ignores an order that is not legal yet. */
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
  const says = next === 'out' ? 'is rolling back' : `is rolling back: ${reason}`;
  return memberWait(member, says, isGoingBack(member) ? Infinity : againMs);
}
