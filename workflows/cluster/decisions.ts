/** Applies the decisions in a cluster's ledger to the rollout and its members (OPS-16). Pure. */
import {
  decisionOf,
  idsOf,
  isHold,
  isPlaceholder,
  liftOf,
  type Authored,
  type Decision,
  type DecisionRequest,
} from '../../core/decisions/decision.ts';
import {
  concerning,
  lackedBy,
  merged,
  standingFor,
  standingOf,
  within,
  type Ledger,
} from '../../core/decisions/ledger.ts';
import { learn } from '../shared/decisions.ts';
import { needsStore } from '../shared/stored-run.ts';
import { adoptRollback, forgetRollback } from './member/progress.ts';
import { isOpen, type Member } from './members.ts';
import { sendOrder } from './orders.ts';
import { requestAbandon } from './parts/controls.ts';
import { requireSlot } from './parts/fleet-link.ts';
import { areFound, rollsBackAll, turnMemberBack } from './parts/stages.ts';
import { rollBack } from './rollbacks.ts';
import {
  awaitsTurn,
  decisionAbout,
  isFleetRollback,
  memberSubject,
  type ClusterState,
} from './state.ts';

export function takeDecisions(state: ClusterState, copy: Ledger = []): void {
  const { subject } = state;
  const gained = learn(state, copy);
  // Once the store has been read, the ledger has the real holds, so their placeholders can end.
  const placeholders = needsStore(state) ? [] : state.decisions.filter(isPlaceholder);
  gained.push(...learn(state, liftOf(subject, idsOf(placeholders), { by: 'quorumshift' })));
  if (gained.length === 0) return;
  const abandon = standingOf(state.decisions, 'abandoned', subject);
  if (abandon !== undefined) requestAbandon(state, abandon);
  // Require a slot, so that no member is stopped between the fleet's decision to roll back and this
  // cluster's turn.
  if (gained.some(isFleetRollback) && !rollsBackAll(state)) requireSlot(state);
  obeyRollbacks(state);
  for (const member of state.members) passOn(state, member, gained);
}

/** Merges the ledger from a member's report, and sends the member the records that it lacks. */
export function exchangeDecisions(state: ClusterState, member: Member, copy: Ledger = []): void {
  const subject = memberSubject(state, member);
  const known = standingOf(state.decisions, 'rolled-back', subject);
  const back = standingOf(merged(state.decisions, copy), 'rolled-back', subject);
  if (known === undefined && back !== undefined && member.back?.next !== 'out') {
    // The member accepted the rollback request directly, so it needs no order, and has not failed.
    adoptRollback(member, back);
    turnMemberBack(state, { by: back.by, reason: back.reason });
  }
  if (known !== undefined && back === undefined && isOpen(member)) forgetRollback(member);
  takeDecisions(state, copy);
  passOn(state, member, lackedBy(copy, state.decisions));
}

function passOn(state: ClusterState, member: Member, records: Ledger): void {
  const news = concerning(records, memberSubject(state, member));
  if (news.length === 0 || !isOpen(member) || member.foreign !== null) return;
  // A lift is sent together with the rollback order, or the member would first take a step forward.
  const isAboutToRollBack = member.back?.sentMs === null || awaitsTurn(state);
  if (isAboutToRollBack && member.stage !== 'soaking' && !news.some(isHold)) return;
  sendOrder(state, member, { order: 'decide', by: 'quorumshift' });
}

/**
 * Rolls back each member for which a person's rollback decision stands, or keeps the member rolled
 * back.
 */
export function obeyRollbacks(state: ClusterState): void {
  for (const member of areFound(state) ? state.members : []) {
    const { by, reason = '' } = decisionAbout(state, member, 'rolled-back') ?? {};
    const hasEnded = member.stage === 'finalized' || member.stage === 'skipped';
    if (
      by !== undefined &&
      !hasEnded &&
      member.back?.next !== 'out' &&
      member.turn.is !== 'cancelled'
    )
      rollBack(state, member.spec.member, { by, reason });
  }
}

/** Records a person's skip of the member. The skip ends any decision to roll the member back. */
export function noteSkip(state: ClusterState, member: Member, given: DecisionRequest): void {
  const subject = memberSubject(state, member);
  endDecisions(state, (one) => one.subject === subject && one.kind === 'rolled-back', given);
  if (decisionAbout(state, member, 'skipped') === undefined)
    takeDecisions(state, [decisionOf('skipped', subject, given)]);
}

/** Ends these decisions about the cluster or its members. */
export function endDecisions(
  state: ClusterState,
  isMeant: (decision: Decision) => boolean,
  given: Pick<Authored, 'by' | 'atMs'> = { by: 'quorumshift' },
): void {
  const { decisions, subject } = state;
  const ends = idsOf(standingFor(within(decisions, subject), subject).filter(isMeant));
  takeDecisions(state, liftOf(subject, ends, given));
}
