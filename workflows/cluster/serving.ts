/** Receives a rollout's updates and signals. requests.ts says what each request changes. */
import { setHandler, uuid4 } from '@temporalio/workflow';

import { idsOf } from '../../core/decisions/decision.ts';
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
import { endedBy, isHeld, runHolds } from '../shared/decisions.ts';
import { onKeptHold } from '../shared/hold-check.ts';
import {
  onSignal,
  postpone,
  repeatUpdates,
  serveSignals,
  type SignalHandler,
} from '../shared/inbox.ts';
import { applyRequest, isNew, serveUpdates, type PendingRequest } from '../shared/requests.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { needsStore, untilDurable } from '../shared/stored-run.ts';
import { clusterAccounts } from './accounts.ts';
import { requestLine } from './audit-lines.ts';
import { takeDecisions } from './decisions.ts';
import { deletedOf } from './departure-advice.ts';
import { askGroup, whyKept, whyNotRebuilt } from './departures.ts';
import { askAtOnce } from './member/contact.ts';
import { noteRebuilt } from './member/removal.ts';
import { isOpen } from './members.ts';
import { allowOverrides } from './parts/controls.ts';
import { requestDrop } from './parts/departed.ts';
import { noteSkippedInFleet } from './parts/early-end.ts';
import {
  grantSlot,
  joinFleet,
  noteUnfollowed,
  oweReport,
  requireSlot,
} from './parts/fleet-link.ts';
import { areFound, isOver, queueUntilRead } from './parts/stages.ts';
import { clusterRequests, knownMember, refuseIn, type ClusterLog } from './requests.ts';
import { receiveSent } from './results.ts';
import {
  memberNamed,
  showWait,
  undoableRollbacks,
  unreadRollout,
  type ClusterRequests,
  type ClusterState,
} from './state.ts';
import { clusterStatus } from './status.ts';

/** These requests move no member forward, so they do not wait for the audit log. */
const atOnce: readonly (keyof ClusterRequests)[] = [
  'pause',
  'allow',
  'throttle',
  'rollback',
  'abandon',
];

/** Applies a request whose audit line is durable, or that does not have to wait for its line. */
export function applyLogged(state: ClusterState, request: PendingRequest<ClusterRequests>): void {
  const { name, given } = request;
  const member = name === 'rollback' ? memberNamed(state, given.member ?? '') : undefined;
  const needsMembers = name === 'complete' || member?.migrationId === null;
  if (needsMembers && !areFound(state)) postpone(state, request);
  else applyRequest(state, clusterRequests, request);
}

/** Applies the requests that an earlier workflow has accepted, or that this one has postponed. */
export function repeatRequests(state: ClusterState, log: ClusterLog): void {
  repeatUpdates<ClusterRequests>(state, {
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
      (hold) => takeDecisions(state, [hold]),
    ),
  ];
}

/** @param isStored whether the control store has the present decisions */
export function serveCluster(state: ClusterState, log: ClusterLog, isStored = () => true): void {
  // These requests are newer than the stored state, so they are applied after the store has been
  // read.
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
      const takesSlot = !isHeld(state);
      accept(state, log, name === 'resume' ? { name, given: { ...given, takesSlot } } : request);
    },
    isPaused: () => isHeld(state),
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
  const operation = { by: 'cancel', operationId: uuid4() };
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
  const isAtOnce = atOnce.includes(request.name);
  log.accept(requestLine(state, request), withArrivalState(state, request), { isAtOnce });
}

/** Notes which holds a request refers to, because it may take effect after a later hold. */
function withArrivalState(
  state: ClusterState,
  request: PendingRequest<ClusterRequests>,
): typeof request {
  const { name, given } = request;
  // A fleet's order neither ends a hold nor overrides a hold.
  if ('order' in given) return request;
  if (name === 'rollback') return { name, given: { ...given, passes: idsOf(runHolds(state)) } };
  if (name !== 'resume') return request;
  return { name, given: { ...given, ends: endedBy(state, given, undoableRollbacks(state)) } };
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
  takeDecisions(state, order.decisions);
  if (isNewSlot) takeSlot(state);
  oweReport(state, order.slotMs);
  state.news += 1;
  if (isOver(state) || order.order === 'decide' || !isNew(state, order)) return;
  // Ignore the repeated approval of the fleet's wave, because it was given before the members
  // changed.
  if (order.order === 'approve' && state.fleet.isAmended) return;
  // A resume that names a lost slot was sent to end a pause, before the fleet learned of the
  // failure. A resume that is meant as a retry carries a new slot.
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
  else accept(state, log, { name: order.order, given: { atMs: Date.now(), ...order } });
}

function takeSlot(state: ClusterState): void {
  grantSlot(state);
  // The next report to the fleet must no longer show the wait for a slot.
  if (state.waiting?.kind === 'slot') showWait(state, null);
}
