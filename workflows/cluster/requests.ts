/** The requests that operators and the rollout's fleet may send to it. */
import { setHandler } from '@temporalio/workflow';

import { authored, isInherited } from '../../core/migration/holds.ts';
import { isStanding } from '../../core/migration/overrides.ts';
import {
  clusterOrderSignal,
  clusterStatusQuery,
  coordinateClusterSignal,
  memberReportSignal,
  partGoneSignal,
  signedOrdersSignal,
  unfollowedSignal,
  type ClusterOrder,
} from '../messages.ts';
import type { AuditLog } from '../shared/audit-log.ts';
import { onKeptHold } from '../shared/hold-check.ts';
import { isSelective, requireNamed } from '../shared/holds.ts';
import {
  onSignal,
  postpone,
  repeatUpdates,
  serveSignals,
  type SignalHandler,
} from '../shared/inbox.ts';
import {
  applyRequest,
  isNew,
  refuse,
  serveUpdates,
  type PendingRequest,
  type RequestTable,
} from '../shared/requests.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { needsStore, untilDurable } from '../shared/stored-run.ts';
import { clusterAccounts } from './accounts.ts';
import { unfinishedBesides } from './amendment.ts';
import { requestLine } from './audit-lines.ts';
import { beforeAnyPause } from './checkpoint.ts';
import { deletedOf } from './departure-advice.ts';
import { askGroup, forgetRefusal, whyKept, whyNotRebuilt } from './departures.ts';
import { takeKeptHold } from './kept-holds.ts';
import { askAtOnce } from './member/contact.ts';
import { decideFinalize, withdrawFinalize } from './member/ordered.ts';
import { continueMember, restartIfLost, skipForOperator } from './member/progress.ts';
import { giveUpAsGone, noteRebuilt } from './member/removal.ts';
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
  isWaitingPaused,
  type Member,
} from './members.ts';
import { holdRepeatedStarts, sendToAll } from './orders.ts';
import {
  addApproval,
  addPause,
  allowOverrides,
  liftPause,
  requestAbandon,
  requestAmendment,
  throttleTo,
} from './parts/controls.ts';
import { requestDrop } from './parts/departed.ts';
import { noteSkippedInFleet } from './parts/early-end.ts';
import { allowUnhealthy } from './parts/finalizing.ts';
import {
  grantSlot,
  joinFleet,
  noteUnfollowed,
  oweReport,
  requireSlot,
} from './parts/fleet-link.ts';
import {
  areFound,
  isOver,
  queueUntilRead,
  repeatPreflight,
  requirePreflight,
  rollsBackAll,
} from './parts/stages.ts';
import { retryStored } from './parts/takeover.ts';
import { receiveSent } from './results.ts';
import { rollBack } from './rollbacks.ts';
import {
  clusterNameOf,
  goingBack,
  memberNamed,
  membersAt,
  retriedByResume,
  showWait,
  unreadRollout,
  type ClusterRequests,
  type ClusterState,
} from './state.ts';
import { clusterStatus, mayDecline } from './status.ts';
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
    apply: (state, { by, reason = '', atMs = Date.now() }) => {
      if (!state.controls.paused) sendToAll(state, isUnderWay, { order: 'pause', by });
      addPause(state, { by, reason, atMs });
      holdRepeatedStarts(state, by);
      checkAgain(state);
    },
  },
  resume: {
    check: (state, given) => requireNamed(clusterAccounts(state)[0], given),
    apply: (state, given) => {
      const { by, takesSlot = false } = given;
      if (!liftPause(state, given)) return;
      const keepsPauses = isSelective(given) || given.keepsMemberPauses === true;
      const only = keepsPauses && ({ liftsOnlyOwn: true } as const);
      if (takesSlot) grantSlot(state);
      if (!rollsBackAll(state)) retryStored(state);
      endHold(state);
      repeatPreflight(state);
      if (state.waiting?.kind === 'failed') showWait(state, null);
      const needsResume = (one: Member) =>
        isUnderWay(one) ||
        one.stage === 'failed' ||
        one.ordered.isPaused ||
        one.ordered.mayBePaused ||
        isWaitingPaused(one);
      sendToAll(state, needsResume, { order: 'resume', by, ...only });
      const retried = retriedByResume(state);
      for (const member of membersAt(state, 'failed', 'rolled-back')) {
        // Only a resume that names the abandon undoes it, and that comes as `continuePart`.
        if ((only && hasOwnHold(member)) || (isAbandoned(member) && !isErased(member))) continue;
        // The member's machine may have refused the signed order to finalize, and would refuse it
        // again.
        if (state.signed !== undefined && member.report?.phase === 'soak') withdrawFinalize(member);
        // The storage that was adopted may be its target already.
        if (isAdopted(member.report)) requirePreflight(state);
        if (retried.includes(member)) continueMember(member);
      }
    },
  },
  continuePart: {
    apply: (state, { part }) => {
      const member = memberNamed(state, part);
      if (member?.stage !== 'failed' || isSpent(member.report)) return;
      if (!isOpen(member)) continueMember(member);
      else restartIfLost(member);
    },
  },
  approve: {
    apply: (state, { by }) => {
      // A fleet's approval may have been queued before the run learned that its members had
      // changed.
      const isForOthers = state.fleet.isAmended && by === state.fleet.coordinator;
      if (!isForOthers) addApproval(state, by);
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
    apply: (state, { member: name, departed, by }) => {
      const member = memberNamed(state, name);
      if (member && departed === true) {
        const fate = member.removal.isRebuilt ? 'was rebuilt' : 'has left the group';
        const reason = `${name} ${fate} and was given up; its copies were not deleted`;
        if (deletedOf(state).includes(name)) requestDrop(state, by);
        else if (member.stage !== 'finalized') giveUpAsGone(member, { by, reason });
        return;
      }
      if (member === undefined || !canBeSkipped(member)) return;
      skipForOperator(member);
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
    apply: (state, { member, by, reason, requestedMs }) => {
      const isHeld = wasPausedSince(state, requestedMs, [clusterAccounts(state)[0]]);
      rollBack(state, member, { by, reason }, isHeld ? beforeAnyPause : undefined);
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
    apply: (state, given) => requestAbandon(state, authored(given, Date.now())),
  },
};

/** Applies a request whose audit line is durable, or need not be. */
export function applyLogged(state: ClusterState, request: PendingRequest<ClusterRequests>): void {
  const { name, given } = request;
  const member = name === 'rollback' ? memberNamed(state, given.member ?? '') : undefined;
  const needsMembers = name === 'complete' || member?.migrationId === null;
  if (needsMembers && !areFound(state)) postpone(state, request);
  else applyRequest(state, clusterRequests, request);
}

/** Applies the requests that an earlier workflow has accepted, or that this one has postponed. */
export function repeatRequests(state: ClusterState, log: ClusterLog): void {
  repeatUpdates<ClusterState, ClusterRequests>(state, {
    apply: (request) => applyLogged(state, request),
    accept: (request) => accept(state, log, request),
  });
}

function signalsOf(state: ClusterState, log: ClusterLog): SignalHandler[] {
  return [
    onSignal(memberReportSignal, (sent) => receiveSent(state, sent)),
    onSignal(coordinateClusterSignal, ({ coordinator }) => {
      joinFleet(state, coordinator);
      state.news += 1;
    }),
    onSignal(unfollowedSignal, ({ rolloutId }) => {
      if (rolloutId === state.rollout?.rolloutId) noteUnfollowed(state);
    }),
    onSignal(partGoneSignal, ({ part }) => {
      const member = memberNamed(state, part);
      if (member !== undefined && isOpen(member)) askAtOnce(member.contact);
      state.news += 1;
    }),
    onSignal(signedOrdersSignal, (given) => takeSigned(state, given)),
    onSignal(clusterOrderSignal, (order) => takeOrder(state, log, order)),
    onKeptHold(
      () => (state.rollout ?? unreadRollout(state)).rolloutId,
      (hold) => takeKeptHold(state, log, hold),
    ),
  ];
}

/** @param isStored whether the control store has the present decisions */
export function serveCluster(state: ClusterState, log: ClusterLog, isStored = () => true): void {
  // These requests are newer than what the store has.
  if (!needsStore(state)) repeatRequests(state, log);
  serveSignals(state, signalsOf(state, log), () => cancelCluster(state, log));
  setHandler(clusterStatusQuery, () => clusterStatus(state, Date.now()));
  serveUpdates(state, clusterRequests, {
    check: (name) => {
      if (state.rollout === null && name !== 'abandon')
        refuseIn(state, name, 'it must have started', 'it is still loading its configuration');
      if (!isOver(state)) return;
      refuseIn(state, name, 'it must not have ended', 'it is recording its outcome');
    },
    verify: ({ name, given }) =>
      name === 'skip' && given.departed === true ? requireDeparted(state, given.member) : null,
    accept: (request) => {
      const { name, given } = request;
      // A resume that only ends a pause takes no slot, so the fleet still schedules the second
      // step.
      const takesSlot = !state.controls.paused;
      accept(state, log, name === 'resume' ? { name, given: { ...given, takesSlot } } : request);
    },
    isPaused: () => state.controls.paused,
    accounts: () => clusterAccounts(state),
    untilDurable: () => untilDurable(state.log, isStored),
  });
}

async function requireDeparted(state: ClusterState, name: string): Promise<void> {
  const unasked = deletedOf(state).includes(name) ? undefined : name;
  const kept = whyKept(await askGroup(state, unasked), knownMember(state, name));
  const member = knownMember(state, name);
  noteRebuilt(member, false);
  if (kept === null) return;
  const doubt = await whyNotRebuilt(state, member);
  noteRebuilt(member, doubt === null);
  const required = 'it must have left the Raft configuration, or serve again after it was rebuilt';
  if (doubt !== null) refuseIn(state, `give up ${name} in`, required, `${kept}, and ${doubt}`);
}

/** Handles the cancellation of the workflow, whoever requested it. */
export function cancelCluster(state: ClusterState, log: ClusterLog): void {
  if (state.controls.abandon !== null || isOver(state)) return;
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
  } else if (order.order === 'abandon') obey(state, log, order);
  else queueUntilRead(state, order);
}

export function accept(
  state: ClusterState,
  log: ClusterLog,
  request: PendingRequest<ClusterRequests>,
): void {
  const { name, given } = request;
  const { pauses } = state.controls;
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
  allowOverrides(state, order.site?.allow);
  const isNewSlot = (order.slotMs ?? 0) > state.fleet.slotMs;
  if (isNewSlot) takeSlot(state);
  oweReport(state, order.slotMs);
  state.news += 1;
  if (isOver(state) || !isNew(state, order)) return;
  // A fleet repeats the approval of its wave, which was given for other members.
  if (order.order === 'approve' && state.fleet.isAmended) return;
  // A resume for a lost slot was sent to end a pause, before the fleet learned of the failure. A
  // resume that is meant as a retry carries a new slot.
  const lacksSlot = state.fleet.lostSlotMs === state.fleet.slotMs;
  if (order.order === 'resume' && lacksSlot) return;
  if (order.order === 'resume' && order.needsSlot === true) requireSlot(state);
  if (order.order === 'next-step') {
    log.add(requestLine(state, { name: 'next-step', given: order }));
    takeSlot(state);
  } else if (order.order === 'give-up') {
    noteSkippedInFleet(state);
    if (deletedOf(state).length > 0) requestDrop(state, order.by);
  } else if (order.order === 'rollback') {
    accept(state, log, { name: 'rollback', given: { ...order, member: null } });
  } else if (order.order === 'throttle') accept(state, log, { name: 'throttle', given: order });
  else if (order.order === 'abandon') accept(state, log, { name: 'abandon', given: order });
  else if (order.order === 'resume' && wasPausedSince(state, order.requestedMs))
    accept(state, log, { name: 'resume', given: { ...order, liftsOnlyOwn: true } });
  else accept(state, log, { name: order.order, given: { atMs: Date.now(), ...order } });
}

function wasPausedSince(
  state: ClusterState,
  sinceMs = Infinity,
  accounts = clusterAccounts(state),
): boolean {
  const holds = accounts.flatMap((one) => one.holds ?? []);
  return holds.some((hold) => !isInherited(hold) && (hold.atMs ?? 0) > sinceMs);
}

function takeSlot(state: ClusterState): void {
  grantSlot(state);
  // The next report to the fleet must no longer show the wait for a slot.
  if (state.waiting?.kind === 'slot') showWait(state, null);
}

/**
 * Repeats a preflight early. One that has failed waits for a resume, because it would otherwise
 * begin to stop members unasked, and without a slot in its fleet.
 */
function checkAgain(state: ClusterState): void {
  if (state.stages.preflight.is !== 'failed') repeatPreflight(state);
}

/** Whether it has begun or is about to, unless another migration owns it. */
function isUnderWay(member: Member): boolean {
  return member.stage === 'moving' || (isBeginning(member) && member.foreign === null);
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
