/** The requests that operators and the fleet may send to a cluster's rollout. */
import { decisionOf, isByPerson, liftOf } from '../../core/decisions/decision.ts';
import { standingOf } from '../../core/decisions/ledger.ts';
import { isStanding } from '../../core/migration/overrides.ts';
import type { AuditLog } from '../shared/audit-log.ts';
import { isHeld, requireNamed, requireRoom } from '../shared/decisions.ts';
import { passOf, requireGate } from '../shared/gate-passes.ts';
import { refuse, type PendingRequest, type RequestTable } from '../shared/requests.ts';
import { unfinishedBesides } from './amendment.ts';
import { noteSkip, takeDecisions } from './decisions.ts';
import { deletedOf } from './departure-advice.ts';
import { forgetRefusal } from './departures.ts';
import { decideFinalize, withdrawFinalize } from './member/ordered.ts';
import { continueMember, restartIfLost, skipForOperator } from './member/progress.ts';
import { giveUpAsGone } from './member/removal.ts';
import {
  canBeSkipped,
  canGoBack,
  hasOwnHold,
  isAbandoned,
  isAdopted,
  isBeginning,
  isErased,
  isOpen,
  isSpent,
  type Member,
} from './members.ts';
import { sendToAll } from './orders.ts';
import {
  addApproval,
  allowOverrides,
  requestAbandon,
  requestAmendment,
  throttleTo,
} from './parts/controls.ts';
import { requestDrop } from './parts/departed.ts';
import { allowUnhealthy } from './parts/finalizing.ts';
import { grantSlot } from './parts/fleet-link.ts';
import { repeatPreflight, requirePreflight, rollsBackAll } from './parts/stages.ts';
import { retryStored } from './parts/takeover.ts';
import { rollBack } from './rollbacks.ts';
import {
  clusterNameOf,
  decisionAbout,
  goingBack,
  memberNamed,
  membersAt,
  memberSubject,
  retriedByResume,
  showWait,
  undoableRollbacks,
  type ClusterRequests,
  type ClusterState,
} from './state.ts';
import { mayDecline } from './status.ts';
import { endHold } from './step-downs.ts';

export type ClusterLog = AuditLog<PendingRequest<ClusterRequests>>;

export const clusterRequests: RequestTable<ClusterState, ClusterRequests> = {
  pause: {
    check: (state) => requireRoom(state, 'paused'),
    apply: (state, given) => {
      takeDecisions(state, [decisionOf('paused', state.subject, given)]);
      checkAgain(state);
    },
  },
  resume: {
    check: (state, given) =>
      requireNamed(state, given, {
        isRead: state.storing.stage !== 'reading',
        undoable: undoableRollbacks(state),
      }),
    apply: (state, given) => {
      const { by, takesSlot = false, ends = [] } = given;
      takeDecisions(state, liftOf(state.subject, ends, given));
      if (isHeld(state)) return;
      if (takesSlot) grantSlot(state);
      if (!rollsBackAll(state)) retryStored(state);
      endHold(state);
      repeatPreflight(state);
      if (state.waiting?.kind === 'failed') showWait(state, null);
      const needsResume = (one: Member) => isUnderWay(one) || one.stage === 'failed';
      sendToAll(state, needsResume, { order: 'resume', by });
      const retried = retriedByResume(state);
      for (const member of membersAt(state, 'failed', 'rolled-back')) {
        // An abandon is undone only by a resume that names it. Such a resume arrives as
        // `continuePart`.
        if (hasOwnHold(member) || (isAbandoned(member) && !isErased(member))) continue;
        // The member's machine may have refused the signed order to finalize, and would refuse it
        // again.
        if (state.signed !== undefined && member.report?.phase === 'soak') withdrawFinalize(member);
        // The adopted storage may already be the member's target.
        if (isAdopted(member.report)) requirePreflight(state);
        if (retried.includes(member)) continueMember(member);
      }
    },
  },
  continuePart: {
    apply: (state, { part, lift = [], ...given }) => {
      takeDecisions(state, liftOf(state.subject, lift, given));
      const member = memberNamed(state, part);
      if (member?.stage !== 'failed' || isSpent(member.report)) return;
      if (decisionAbout(state, member, 'abandoned') !== undefined) return;
      if (!isOpen(member)) continueMember(member);
      else restartIfLost(member);
    },
  },
  approve: {
    apply: (state, { by, onBehalfOf = by }) => {
      // A fleet's approval may have been queued before the run learned that its members had
      // changed.
      const isForOthers = state.fleet.isAmended && by === state.fleet.coordinator;
      if (!isForOthers) addApproval(state, onBehalfOf);
    },
  },
  allow: {
    apply: (state, { allow, by }) => {
      const once = allow.filter((name) => !isStanding(name));
      if (once.includes('unhealthy-node')) allowUnhealthy(state);
      if (once.length > 0) {
        const isAsking = ({ stage, ordered, record }: Member) =>
          stage === 'failed' || ordered.final !== null || record.wasReverted;
        sendToAll(state, isAsking, { order: 'allow', by, allow: once });
      }
      allowOverrides(state, allow);
      // Sent at once, because a soaking member gets no other order that would carry the override.
      if (allow.includes('trim-source'))
        sendToAll(state, () => true, { order: 'allow', allow: ['trim-source'], by });
    },
  },
  passGate: {
    check: (state, { gate }) =>
      requireGate(`cluster ${clusterNameOf(state)}`, state.rollout?.policy.gates, gate),
    apply: (state, given) => takeDecisions(state, passOf(state, given)),
  },
  throttle: {
    apply: (state, { by, bytesPerSecond }) => {
      if (state.controls.bytesPerSecond !== bytesPerSecond) {
        sendToAll(state, isUnderWay, { order: 'throttle', by, bytesPerSecond });
      }
      throttleTo(state, bytesPerSecond, by !== state.fleet.coordinator);
      checkAgain(state);
    },
  },
  skip: {
    check: (state, { member: name, departed }) => {
      const member = knownMember(state, name);
      if (departed === true ? member.stage !== 'finalized' : canBeSkipped(member)) return;
      const required =
        member.stage === 'finalized'
          ? 'the member must not be finalized'
          : 'the member must not be in progress, or must have left its group or been rebuilt (--departed)';
      refuseIn(state, `skip ${name} in`, required, `${name} is ${member.stage}`);
    },
    apply: (state, given) => {
      const { member: name, departed, by } = given;
      const member = memberNamed(state, name);
      if (member && departed === true) {
        const fate = member.removal.isRebuilt ? 'was rebuilt' : 'has left the group';
        const reason = `${name} ${fate} and was given up; its copies were not deleted`;
        if (deletedOf(state).includes(name)) return requestDrop(state, by);
        if (member.stage === 'finalized') return;
        giveUpAsGone(member, { by, reason });
        return noteSkip(state, member, given);
      }
      if (member === undefined || !canBeSkipped(member)) return;
      skipForOperator(member);
      noteSkip(state, member, given);
      repeatPreflight(state);
      forgetRefusal(state, member);
    },
  },
  rollback: {
    check: (state, { member: name, signed, endsIfNone }) => {
      const required = 'the member must have started and not be finalized';
      // A signed rollback may be repeated, because machines may have missed the first signed order.
      const isPossible = (member: Member) =>
        canGoBack(member) || (signed !== undefined && goingBack(state).includes(member));
      if (name === null) {
        if (state.members.some(isPossible) || mayDecline(state) || endsIfNone === true) return;
        refuseIn(state, 'roll back', 'a member must have started and not be finalized', 'none is');
      }
      const member = knownMember(state, name);
      if (isPossible(member)) return;
      refuseIn(state, `roll back ${name} of`, required, `it is ${member.stage}`);
    },
    apply: (state, given) => {
      const member = memberNamed(state, given.member ?? '');
      const subject = member ? memberSubject(state, member) : state.subject;
      rollBack(state, given.member, given);
      if (isByPerson(given) && standingOf(state.decisions, 'rolled-back', subject) === undefined)
        takeDecisions(state, [decisionOf('rolled-back', subject, given)]);
      repeatPreflight(state);
      // Clear the earlier failure, or a fleet would count the rollback as failed and free the slot.
      if (state.waiting?.kind === 'failed') showWait(state, null);
    },
  },
  amend: {
    check: (state, { members }) => {
      const [open] = unfinishedBesides(state, members);
      if (open === undefined) return;
      const required = 'its migration must be finalized or rolled back';
      refuseIn(state, `remove ${open.spec.member} from`, required, `it is ${open.stage}`);
    },
    apply: (state, { members }) => requestAmendment(state, members),
  },
  complete: {
    check: (state, { only }) => {
      const soaking = membersAt(state, 'soaking').map(({ spec }) => spec.member);
      if (soaking.length === 0) refuseIn(state, 'finalize', 'a member must be soaking', 'none is');
      const other = only?.find((name) => !soaking.includes(name));
      if (other !== undefined) refuseIn(state, 'finalize', `${other} must be soaking`, 'it is not');
    },
    apply: (state, { by, isOfWave, only }) => {
      for (const member of membersAt(state, 'soaking')) {
        if (only?.includes(member.spec.member) === false) continue;
        decideFinalize(member, { by, ...(isOfWave && { isOfWave }) });
      }
      checkAgain(state);
    },
  },
  abandon: {
    apply: (state, given) => {
      const abandon = decisionOf('abandoned', state.subject, given);
      requestAbandon(state, abandon);
      if (isByPerson(given)) takeDecisions(state, [abandon]);
    },
  },
};

/**
 * Repeats the preflight early, unless it has failed. A failed preflight waits for a resume, because
 * the rollout would otherwise begin to stop members without a request, and without a slot in its
 * fleet.
 */
function checkAgain(state: ClusterState): void {
  if (state.stages.preflight.is !== 'failed') repeatPreflight(state);
}

/** Whether the member has begun or is about to begin, unless another migration owns the replica. */
function isUnderWay(member: Member): boolean {
  return member.stage === 'moving' || (isBeginning(member) && member.foreign === null);
}

export function knownMember(state: ClusterState, name: string): Member {
  const member = memberNamed(state, name);
  if (member !== undefined) return member;
  return refuseIn(state, 'find a member of', 'it must be declared', `${name} is not`);
}

export function refuseIn(
  state: ClusterState,
  action: string,
  required: string,
  actual: string,
): never {
  const subject = `cluster ${clusterNameOf(state)}`;
  return refuse('rollout.illegal-action', { action, subject, required, actual });
}
