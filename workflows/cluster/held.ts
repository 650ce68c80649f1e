/** The rules of next-action.ts for a cluster's holds, by core/migration/hold-table.ts. Pure. */
import { frozenWaiting } from '../../core/migration/freezes.ts';
import { type HeldAction, holdsBack } from '../../core/migration/hold-table.ts';
import { isPhase } from '../../core/phases.ts';
import { waitFor } from '../shared/actions.ts';
import { freezeEndMs, standingFreezes } from '../shared/hold-check.ts';
import { windowWaiting } from '../shared/windows.ts';
import { type ClusterAction, paused } from './action.ts';
import { unlessFoundDown } from './group-risk.ts';
import { isAutomaticFinalize } from './member/ordered.ts';
import type { Member } from './members.ts';
import { awaitsCutoverDown, candidateOf } from './members.ts';
import { goBack } from './rollback-rules.ts';
import { type ClusterState, isPausedFor, membersAt, rolloutOf } from './state.ts';

export function whilePaused(state: ClusterState, action: HeldAction): ClusterAction | null {
  return isPausedFor(state, action) ? paused : null;
}

/** Null unless a freeze stands. The hold check asks the store meanwhile whether it was lifted. */
export function whileFrozen(
  state: ClusterState,
  action: HeldAction,
  nowMs: number,
): ClusterAction | null {
  const [freeze] = standingFreezes(state, nowMs);
  if (freeze === undefined || !holdsBack('freeze', action)) return null;
  return waitFor(frozenWaiting(freeze), freezeEndMs(state, freeze));
}

/** Waits for a maintenance window. Null while a window is open, or none is needed. */
export function whileClosed(
  state: ClusterState,
  action: HeldAction,
  nowMs: number,
): ClusterAction | null {
  const { window } = state;
  if (rolloutOf(state).policy.windows.length === 0 || !holdsBack('closed-window', action))
    return null;
  if (window === null || nowMs >= window.untilMs) return { do: 'read-window' };
  return window.isOpen ? null : waitFor(windowWaiting(window), window.untilMs);
}

/** What the permission that a member asks for is to the table. */
export function permissionOf(member: Member): HeldAction {
  if (awaitsCutoverDown(member)) return 'bring-back';
  return candidateOf(member).staysUp ? 'cut-over-live' : 'begin';
}

/** As {@link whileFrozen}, for a member that asks for a permission. One that is down gets it. */
export function whileFrozenAndUp(
  state: ClusterState,
  member: Member,
  nowMs: number,
): ClusterAction | null {
  const frozen = whileFrozen(state, permissionOf(member), nowMs);
  if (frozen === null || candidateOf(member).staysUp) return frozen;
  // It has changed nothing, but holds the locks of all groups in its process.
  if (!isPhase(member.report?.phase ?? ''))
    return goBack(member, { next: 'again', reason: 'its cluster is frozen' }, nowMs);
  return member.report?.phase === 'stop' ? unlessFoundDown(state, member, frozen, nowMs) : frozen;
}

/** What the decided finalize is to the table. One that was sent, or requested, is an operator's. */
export function finalizeOf(state: ClusterState): HeldAction {
  const decided = membersAt(state, 'soaking').flatMap(({ ordered }) => ordered.final ?? []);
  return decided.length > 0 && decided.every(isAutomaticFinalize) ? 'auto-finalize' : 'finalize';
}
