/** The requests that operators and the rollout's fleet may send to it. */
import { receiveAlarms } from './attention.ts';
import { setHandler } from '@temporalio/workflow';

import { addOverrides, isStanding } from '../../core/migration/overrides.ts';
import {
  clusterOrderSignal,
  clusterStatusQuery,
  coordinateClusterSignal,
  memberReportSignal,
  signedOrdersSignal,
  unfollowedSignal,
  type ClusterOrder,
} from '../messages.ts';
import type { AuditLog } from '../shared/audit-log.ts';
import { untilKept } from '../shared/kept-run.ts';
import {
  isNew,
  refuse,
  serveUpdates,
  type PendingRequest,
  type RequestTable,
} from '../shared/requests.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { unfinishedBesides } from './amendment.ts';
import { requestLine } from './audit-lines.ts';
import { askGroup, forgetRefusal, whyKept, whyNotRebuilt } from './departures.ts';
import { leaveOut } from './earlier-run.ts';
import {
  canBeSkipped,
  canGoBack,
  isAdopted,
  isBeginning,
  isOpen,
  isSpent,
  isWaitingPaused,
  retry,
  type Member,
} from './members.ts';
import { asReported } from './own-migrations.ts';
import { holdRepeatedStarts, receiveOutage, receiveRestart } from './repeated-starts.ts';
import { noteUnfollowed } from './reports.ts';
import {
  receiveCancel,
  receiveMark,
  receivePause,
  receiveReport,
  receiveRescue,
} from './results.ts';
import { chooseReportRules, chooseRules, rules } from './rules.ts';
import { isOver, repeatPreflight } from './stages.ts';
import {
  clusterNameOf,
  goingBack,
  memberNamed,
  membersAt,
  rollBack,
  unreadRollout,
  sendOrder,
  type ClusterRequests,
  type ClusterState,
  type Order,
} from './state.ts';
import { clusterStatus, deletedOf, mayDecline } from './status.ts';
import { endHold } from './step-downs.ts';

export type ClusterLog = AuditLog<PendingRequest<ClusterRequests>>;

/** These move nothing forward, so they do not wait for the audit log. */
const atOnce: readonly (keyof ClusterRequests)[] = [
  'pause',
  'allow',
  'throttle',
  'rollback',
  'abandon',
];

export const clusterRequests: RequestTable<ClusterState, ClusterRequests> = {
  pause: {
    apply: (state, { by }) => {
      if (!state.paused) sendToAll(state, isUnderWay, { order: 'pause', by });
      state.paused = true;
      state.pauses += 1;
      holdRepeatedStarts(state, by);
      checkAgain(state);
    },
  },
  resume: {
    apply: (state, { by, pauses = state.pauses, takesSlot = false }) => {
      if (state.pauses !== pauses) return;
      if (takesSlot) state.needsSlot = false;
      state.paused = false;
      delete state.heldBy;
      endHold(state);
      repeatPreflight(state);
      if (state.waiting?.kind === 'failed' && rules.movesWhileRetrying(state)) state.waiting = null;
      const stands = (one: Member) =>
        isUnderWay(one) ||
        one.stage === 'failed' ||
        one.isPaused ||
        one.mayBePaused === true ||
        isWaitingPaused(one);
      sendToAll(state, stands, { order: 'resume', by });
      // During a rollback, members that have rolled back stay so.
      const back = goingBack(state);
      for (const member of membersAt(state, 'failed', 'rolled-back')) {
        // Its machine may have refused to finalize, and would refuse the same order again.
        if (state.signed !== undefined && member.report?.phase === 'soak') member.final = null;
        // The storage that was adopted may be its target already.
        if (isAdopted(member.report)) state.preflight = { is: 'due' };
        const isLeftOpen = member.isRecorded === 'yes' && !isSpent(member.report);
        const isInTheWay = isLeftOpen && !isOpen(member);
        if (back.length > 0 && !back.includes(member) && !isInTheWay) continue;
        if (member.back?.next === 'out' && member.stage === 'failed') {
          member.back = { ...member.back, sentMs: null };
        } else retry(member);
      }
    },
  },
  approve: {
    apply: (state, { by }) => {
      // A fleet's approval may have waited while the run recalled that its members had changed.
      const isForOthers = state.isAmended === true && by === state.fleet.coordinator;
      if (!isForOthers || state.keeping === undefined) state.approvedBy ??= by;
    },
  },
  allow: {
    apply: (state, { allow, by }) => {
      const once = allow.filter((name) => !isStanding(name));
      if (once.includes('unhealthy-node')) state.mayBeUnhealthy = true;
      if (once.length > 0 && rules.checksBeforeFinalize()) {
        const isAsking = ({ stage, final, wasReverted }: Member) =>
          stage === 'failed' || final !== null || wasReverted === true;
        sendToAll(state, isAsking, { order: 'allow', by, allow: once });
      }
      state.site = addOverrides(state, allow);
      // A member that soaks gets no other order that would carry it.
      if (allow.includes('trim-source'))
        sendToAll(state, () => true, { order: 'allow', allow: ['trim-source'], by });
    },
  },
  throttle: {
    apply: (state, { by, bytesPerSecond }) => {
      if (state.bytesPerSecond !== bytesPerSecond) {
        sendToAll(state, isUnderWay, { order: 'throttle', by, bytesPerSecond });
      }
      state.bytesPerSecond = bytesPerSecond;
      state.isThrottledAlone = by !== state.fleet.coordinator;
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
    apply: (state, { member: name, departed, by }) => {
      const member = memberNamed(state, name);
      if (member && departed === true && rules.knowsDepartures()) {
        const fate = member.isRebuilt === true ? 'was rebuilt' : 'has left the group';
        const reason = `${name} ${fate} and was given up; its copies were not deleted`;
        if (deletedOf(state).includes(name)) state.dropsDeletedFor = by;
        else if (member.stage !== 'finalized') member.givenUp = { by, reason };
        return;
      }
      if (member === undefined || !canBeSkipped(member)) return;
      leaveOut(member);
      repeatPreflight(state);
      if (rules.forgetsRefusalAtSkip(state)) forgetRefusal(state, member);
    },
  },
  rollback: {
    check: (state, { member: name, signed, endsIfNone }) => {
      const required = 'the member must have started and not be finalized';
      // A repeated request brings the order that machines may have missed in the first.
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
    apply: (state, { member, by, reason }) => {
      rollBack(state, member, { by, reason });
      repeatPreflight(state);
      // A fleet would take the earlier failure for one of the rollback, and give its slot away.
      if (state.waiting?.kind === 'failed' && rules.endsFailureAtRollback()) state.waiting = null;
    },
  },
  amend: {
    check: (state, { members }) => {
      const [open] = unfinishedBesides(state, members);
      if (open === undefined) return;
      const required = 'its migration must be finalized or rolled back';
      refuseIn(state, `remove ${open.spec.member} from`, required, `it is ${open.stage}`);
    },
    apply: (state, { members }) => {
      state.amendment = members;
    },
  },
  complete: {
    check: (state) => {
      if (membersAt(state, 'soaking').length > 0) return;
      refuseIn(state, 'finalize', 'a member must be soaking', 'none is');
    },
    apply: (state, { by }) => {
      for (const member of membersAt(state, 'soaking')) member.final ??= { by, sentMs: null };
      checkAgain(state);
    },
  },
  abandon: {
    apply: (state, { by, reason }) => {
      state.abandon = { by, reason };
    },
  },
};

/** @param isStored whether the control store has the present decisions */
export function serveCluster(state: ClusterState, log: ClusterLog, isStored = () => true): void {
  setHandler(clusterStatusQuery, () => clusterStatus(state, Date.now()));
  setHandler(
    memberReportSignal,
    ({
      cancelledMs,
      lastSeen,
      isRescued,
      isRestarted,
      isPausedInStep,
      alarms,
      outage,
      inputDigest,
      ...sent
    }) => {
      // No member is known before the pinned configuration is read. Each is asked later.
      if (state.rollout === null) return;
      chooseReportRules(state);
      const report = asReported(state, sent, inputDigest);
      if (report.lowSpace !== undefined && !rules.waitsForRoom()) delete report.lowSpace;
      if (cancelledMs !== undefined && rules.receivesCancel(state))
        receiveCancel(state, report, cancelledMs);
      if (isRescued === true) receiveRescue(state, report);
      if (isRestarted === true) receiveRestart(state, report);
      // An older run may have treated such a member as continuing, and keeps to that.
      receiveReport(state, report, Date.now(), rules.awaitsRecalledMember);
      receiveMark(state, report, { lastSeen });
      receiveAlarms(state, report, alarms);
      receiveOutage(state, report, outage);
      if (isPausedInStep === true && rules.showsWaits(state)) receivePause(state, report);
    },
  );
  setHandler(coordinateClusterSignal, ({ coordinator }) => {
    state.fleet.coordinator = coordinator;
    delete state.fleet.isUnfollowed;
    state.fleet.asked += 1;
    state.news += 1;
  });
  setHandler(unfollowedSignal, ({ rolloutId }) => {
    if (rolloutId === state.rollout?.rolloutId) noteUnfollowed(state);
  });
  setHandler(signedOrdersSignal, (given) => takeSigned(state, given));
  setHandler(clusterOrderSignal, (order) => {
    chooseRules(state);
    takeOrder(state, log, order);
  });
  serveUpdates(state, clusterRequests, {
    check: (name) => {
      if (state.rollout === null && name !== 'abandon')
        refuseIn(state, name, 'it must have started', 'it is still loading its configuration');
      if (!isOver(state)) return;
      refuseIn(state, name, 'it must not have ended', 'it is recording its outcome');
    },
    verify: ({ name, given }) =>
      name === 'skip' && given.departed === true && rules.knowsDepartures()
        ? requireDeparted(state, given.member)
        : null,
    accept: (request) => {
      const { name, given } = request;
      // A resume that only ends a pause leaves the second step to the fleet.
      const takesSlot = !state.paused;
      accept(state, log, name === 'resume' ? { name, given: { ...given, takesSlot } } : request);
    },
    settle: (name) => untilKept(state, name, isStored),
  });
}

async function requireDeparted(state: ClusterState, name: string): Promise<void> {
  const unasked = deletedOf(state).includes(name) ? undefined : name;
  const kept = whyKept(await askGroup(state, unasked), knownMember(state, name));
  const member = knownMember(state, name);
  member.isRebuilt = false;
  if (kept === null) return;
  const doubt = rules.knowsRebuilt() ? await whyNotRebuilt(state, member) : 'it was not asked';
  member.isRebuilt = doubt === null;
  const required = 'it must have left the Raft configuration, or serve again after it was rebuilt';
  if (doubt !== null) refuseIn(state, `give up ${name} in`, required, `${kept}, and ${doubt}`);
}

/** Handles the cancellation of the workflow, whoever requested it. */
export function cancelCluster(state: ClusterState, log: ClusterLog): void {
  if (state.abandon !== null || isOver(state)) return;
  const operation = { by: 'cancel', operationId: 'cancel' };
  takeOrder(state, log, { ...operation, order: 'abandon', reason: 'workflow cancelled' });
}

/**
 * Obeys or queues an order. An order waits until the rollout has been read, because audit lines
 * name the rollout. Only `abandon` does not, because the pinned configuration may be lost.
 */
export function takeOrder(state: ClusterState, log: ClusterLog, order: ClusterOrder): void {
  if (state.rollout !== null) {
    if (order.order !== 'abandon' || order.ifUnread !== true) obey(state, log, order);
  } else if (order.order === 'abandon' && rules.abandonsUnread()) obey(state, log, order);
  else if (state.lifecycle.is === 'unread')
    state.lifecycle = { is: 'unread', early: [...state.lifecycle.early, order] };
}

function accept(
  state: ClusterState,
  log: ClusterLog,
  request: PendingRequest<ClusterRequests>,
): void {
  const { name, given } = request;
  const { pauses } = state;
  const isAtOnce = atOnce.includes(name);
  const noted = name === 'resume' ? { name, given: { ...given, pauses } } : request;
  log.accept(requestLine(state, request), noted, { isAtOnce });
}

/**
 * Applies an order. A fleet's order that is not possible now changes nothing; the report that
 * follows says why.
 */
function obey(state: ClusterState, log: ClusterLog, order: ClusterOrder): void {
  const { rolloutId } = state.rollout ?? unreadRollout(state);
  if (order.rolloutId !== undefined && order.rolloutId !== rolloutId) return;
  takeSigned(state, order);
  state.site = addOverrides(state, order.site?.allow);
  if (order.slotMs !== undefined) state.fleet.slotMs = order.slotMs;
  state.fleet.asked += 1;
  state.news += 1;
  if (isOver(state) || !isNew(state, order)) return;
  // A fleet repeats the approval of its wave, which was given for other members.
  if (order.order === 'approve' && state.isAmended === true) return;
  // It was sent to end a pause, and has crossed the report of a failure. A retry names a new slot.
  const lacksSlot = state.fleet.lostSlotMs === (state.fleet.slotMs ?? 0);
  if (order.order === 'resume' && lacksSlot && rules.retriesOnlyInSlot()) return;
  if (order.order === 'next-step') {
    log.add(requestLine(state, { name: 'next-step', given: order }));
    state.needsSlot = false;
    // The report that answers must not name the wait any more.
    if (state.waiting?.kind === 'slot') state.waiting = null;
  } else if (order.order === 'give-up') {
    state.isSkipped = true;
    if (deletedOf(state).length > 0) state.dropsDeletedFor = order.by;
  } else if (order.order === 'rollback') {
    accept(state, log, { name: 'rollback', given: { ...order, member: null } });
  } else if (order.order === 'throttle') accept(state, log, { name: 'throttle', given: order });
  else if (order.order === 'abandon') accept(state, log, { name: 'abandon', given: order });
  else accept(state, log, { name: order.order, given: order });
}

/**
 * Repeats a preflight early. One that has failed waits for a resume, because it would otherwise
 * begin to stop members unasked, and without a slot in its fleet.
 */
function checkAgain(state: ClusterState): void {
  if (state.preflight.is !== 'failed' || !rules.keepsFailedPreflight()) repeatPreflight(state);
}

/** Whether it has begun or is about to, unless another migration owns it. */
function isUnderWay(member: Member): boolean {
  return member.stage === 'moving' || (isBeginning(member) && member.foreign === null);
}

function sendToAll(state: ClusterState, isMeant: (member: Member) => boolean, order: Order): void {
  for (const member of state.members) {
    if (isOpen(member) && isMeant(member)) sendOrder(state, member, order);
  }
}

function knownMember(state: ClusterState, name: string): Member {
  const member = memberNamed(state, name);
  if (member !== undefined) return member;
  return refuseIn(state, 'find a member of', 'it must be declared', `${name} is not`);
}

function refuseIn(state: ClusterState, action: string, required: string, actual: string): never {
  const subject = `cluster ${clusterNameOf(state)}`;
  return refuse('rollout.illegal-action', { action, subject, required, actual });
}
