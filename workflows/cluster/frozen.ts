/** The rules of next-action.ts for a frozen cluster, which starts nothing new (OPS-21). Pure. */
import { frozenWaiting } from '../../core/migration/freezes.ts';
import { isPhase } from '../../core/phases.ts';
import { waitFor } from '../shared/actions.ts';
import type { ClusterAction } from './action.ts';
import { unlessFoundDown } from './group-risk.ts';
import { isAutomaticFinalize } from './member/ordered.ts';
import { awaitsCutoverDown, candidateOf, type Member } from './members.ts';
import { standingFreeze } from './parts/freezes.ts';
import { goBack } from './rollback-rules.ts';
import { membersAt, type ClusterState } from './state.ts';

/** Null unless a freeze stands. kept-holds.ts asks the store meanwhile whether it was lifted. */
export function whileFrozen(state: ClusterState, nowMs: number): ClusterAction | null {
  const freeze = standingFreeze(state, nowMs);
  if (freeze === undefined) return null;
  return waitFor(frozenWaiting(freeze), freeze.untilMs ?? Infinity);
}

/** As {@link whileFrozen}, for a member that asks for a permission. One that is down gets it. */
export function whileFrozenAndUp(
  state: ClusterState,
  member: Member,
  nowMs: number,
): ClusterAction | null {
  const frozen = awaitsCutoverDown(member) ? null : whileFrozen(state, nowMs);
  if (frozen === null || candidateOf(member).staysUp) return frozen;
  // It has changed nothing, but holds the locks of all groups in its process.
  if (!isPhase(member.report?.phase ?? ''))
    return goBack(member, { next: 'again', reason: 'its cluster is frozen' }, nowMs);
  return member.report?.phase === 'stop' ? unlessFoundDown(state, member, frozen, nowMs) : frozen;
}

/** The wait of a finalize that the policy or the fleet's wave has decided, and that is not sent. */
export function whileFinalizeIsFrozen(state: ClusterState, nowMs: number): ClusterAction | null {
  const decided = membersAt(state, 'soaking').flatMap(({ ordered }) => ordered.final ?? []);
  return decided.length > 0 && decided.every(isAutomaticFinalize)
    ? whileFrozen(state, nowMs)
    : null;
}
