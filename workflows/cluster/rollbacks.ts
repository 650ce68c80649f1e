/**
 * Marks members for a rollback, or withdraws the mark. rollback-rules.ts decides when each member
 * rolls back.
 */
import { retryAfterEnd } from './member/failure.ts';
import {
  cancelRollback,
  leaveBehind,
  rollBackMember,
  withdrawRollback,
} from './member/progress.ts';
import { canGoBack, isGoingBack, type Member, type Rollback } from './members.ts';
import { forgetFinalize } from './parts/finalizing.ts';
import {
  areFound,
  turnAllBack,
  turnForward,
  turnMemberBack,
  type RequestedRollback,
} from './parts/stages.ts';
import { decisionAbout, lastCutover, type ClusterState } from './state.ts';

/**
 * Rolls back the named member. If `name` is null, rolls back every member that can be rolled back,
 * and skips the members that have not begun.
 */
export function rollBack(
  state: ClusterState,
  name: string | null,
  { by, reason, passes = [] }: RequestedRollback,
): void {
  const decision = { by, reason, ...(passes.length > 0 && { passes }) };
  forgetFinalize(state);
  if (name === null) turnAllBack(state, decision);
  else turnMemberBack(state, { by, reason });
  if (name === null && !areFound(state)) return;
  const back: Rollback = { ...decision, next: 'out', sentMs: null };
  for (const member of state.members) {
    const isMeant = name === null ? canGoBack(member) : member.spec.member === name;
    // An earlier resume must not restart the member once it has rolled back.
    if (isMeant) retryAfterEnd(member, false);
    const position = lastCutover(state) + 1;
    if (isMeant) rollBackMember(member, ownRollback(state, member, back), position);
    else if (name === null) leaveBehind(member, reason);
  }
}

/**
 * A member that is already rolling back by itself keeps its own reason, and the rollback is not
 * attributed to the requester.
 */
function ownRollback(state: ClusterState, member: Member, back: Rollback): Rollback {
  const reason = member.back === null && isGoingBack(member) ? member.report?.reason : null;
  return reason ? { ...back, by: 'quorumshift', reason } : back;
}

/**
 * Stops the rollout's rollback. An operator has cancelled the member's rollback, which the rollout
 * had ordered. No soaking member begins its rollback either, whatever the policy says of failures,
 * until an operator has decided.
 */
export function stopRollback(state: ClusterState, member: Member): void {
  cancelRollback(member);
  turnForward(state);
  // Keep a person's rollback of another member, because the cancellation did not name that
  // decision.
  for (const other of state.members)
    if (decisionAbout(state, other, 'rolled-back') === undefined) withdrawRollback(other);
}
