/** The requests that operators and the rollout may send to a migration. */
import { setHandler, uuid4 } from '@temporalio/workflow';

import type { ProofName } from '../../activities/contract.ts';
import { decisionOf, liftOf } from '../../core/decisions/decision.ts';
import { replicaText } from '../../core/ids.ts';
import type { Loss } from '../../core/migration/losses.ts';
import { isBeforeCutover } from '../../core/phases.ts';
import {
  coordinateSignal,
  leaseAnswerSignal,
  memberOrderSignal,
  statusQuery,
  type Allowance,
  type CoordinateRequest,
  type LeaseAnswer,
  type Lifting,
  type MemberOrder,
  type Operation,
  type Passing,
  type Reasoned,
} from '../messages.ts';
import { endedBy, requireNamed, requireRoom } from '../shared/decisions.ts';
import { passOf, requireGate, type PassRequest } from '../shared/gate-passes.ts';
import { onSignal, repeatUpdates, serveSignals, type SignalHandler } from '../shared/inbox.ts';
import {
  applyRequest,
  isNew,
  refuse,
  serveUpdates,
  type PendingRequest,
  type RequestTable,
} from '../shared/requests.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { replicaAccount } from './account.ts';
import type { MigrationLog } from './audit-lines.ts';
import {
  endRollback,
  isPaused,
  noteRollback,
  passRolloutHolds,
  takeDecisions,
} from './decisions.ts';
import { allowOverrides, countResume, throttleTo } from './parts/controls.ts';
import {
  decide,
  decideFirst,
  noteCancelled,
  withdraw,
  type Approval,
  type Requested,
} from './parts/decided.ts';
import { allowTurn, answerProblem, noteResumed } from './parts/trouble.ts';
import { continueReverted, isReverted } from './reversion.ts';
import { askAgentsAgain } from './second-agent.ts';
import {
  canGoForward,
  canRollBack,
  canRollBackUnowned,
  isFinalizeGated,
  isPresentProof,
  isRollbackHeld,
  isSoaking,
  modeOf,
  never,
  offeredLosses,
  phaseOf,
  positionOf,
  requestedDirection,
  type ReplicaState,
} from './state.ts';
import { endedByResume, replicaStatus } from './status.ts';

interface Because {
  readonly reason: string;
}

/** The payload of each update apart from its requester, by update name. */
export interface ReplicaRequests {
  pause: object;
  resume: Lifting;
  allow: Allowance;
  /** Lets the run pass this gate from now on. */
  passGate: PassRequest;
  throttle: { readonly bytesPerSecond: number | null };
  approveCutover: ProofName;
  rollback: Because & Passing;
  /** Cancels a rollback before its cutover: the replica stays on the target. */
  cancelRollback: Because;
  /** Answers a step that waits because a disk was lost, wiped or restored. */
  accept: Because & { readonly loss: Loss };
  /** Ends the soak and finalizes. */
  complete: object;
  /** Ends the workflow and leaves the machine as it is. */
  abandon: Because;
}

export const replicaRequests: RequestTable<ReplicaState, ReplicaRequests> = {
  pause: {
    check: (state) => requireRoom(state, 'paused'),
    apply: (state, given) => {
      takeDecisions(state, [decisionOf('paused', state.subject, given)]);
      // While a failed start is repeated, a pause only suspends the repetition. The failure still
      // needs a resume.
      if (state.trouble.restart === undefined && !staysFailed(state)) endOperatorWait(state);
    },
  },
  resume: {
    check: (state, given) => requireNamed(state, given),
    apply: (state, given) => {
      const isAsked = state.waiting?.kind === 'approval';
      const ends = 'order' in given ? [] : endedBy(state, given);
      takeDecisions(state, liftOf(state.subject, ends, given));
      if (isPaused(state)) return;
      countResume(state);
      noteResumed(state, phaseOf(state));
      askAgentsAgain(state);
      endOperatorWait(state);
      noteCancelled(state, false);
      // The migration's rollout is gone, so the operator takes responsibility for the group.
      if (state.rollout.isGone && isAsked) state.rollout.mayStopUntilMs = never;
    },
  },
  allow: {
    apply: (state, { allow, by }) => {
      if (allow.includes('reverted-machine')) continueReverted(state, by);
      if (allow.includes('unhealthy-node') && isSoaking(state)) state.soak.mayBeUnhealthy = true;
      allowOverrides(state, allow);
    },
  },
  passGate: {
    check: (state, { gate }) =>
      requireGate(replicaText(state.input.replica), state.gateNames, gate),
    apply: (state, given) => takeDecisions(state, passOf(state, given)),
  },
  throttle: {
    apply: (state, { bytesPerSecond }) => throttleTo(state, bytesPerSecond),
  },
  approveCutover: {
    check: (state, given) => {
      const { rollout, view, input } = state;
      if (rollout.coordinator !== null && !rollout.isGone) {
        const { coordinator } = rollout;
        refuse('migration.coordinated', { replica: replicaText(input.replica), coordinator });
      }
      if (isPresentProof(state, given)) return;
      const textOf = ({ digest, generation }: ProofName) => `${digest} (generation ${generation})`;
      const present = view?.proof ? textOf(view.proof) : 'none yet';
      refuse('proof.stale', { present, given: textOf(given) });
    },
    apply: (state, given) => approve(state, given, { by: given.by, untilMs: never }),
  },
  rollback: {
    check: (state) => {
      const isPossible =
        (state.stage === 'running' && canRollBack(state)) || canRollBackUnowned(state);
      const isOpen = state.decided.rollback === null && isPossible;
      const required = 'it must be neither finalized nor already rolling back';
      const isRefused = state.trouble.problem !== null && isRollbackHeld(state);
      require(state, isOpen || isRefused || isReverted(state), 'roll back', required);
    },
    apply: (state, given) => {
      decide(state, 'rollback', requestedOf(given));
      if (!('order' in given)) noteRollback(state, given);
      // No node is down in a live migration, so its rollback passes all of the rollout's holds.
      const passesAll = !('order' in given) || modeOf(state) === 'live';
      passRolloutHolds(state, passesAll ? undefined : (given.passes ?? []));
      endOperatorWait(state);
    },
  },
  cancelRollback: {
    check: (state) => {
      const isOpen =
        state.decided.forward === null && (canGoForward(state) || isRollbackHeld(state));
      const required = 'a stopped replica must be rolling back, with the target still its primary';
      require(state, isOpen, 'cancel the rollback of', required);
    },
    apply: (state, given) => {
      decide(state, 'forward', requestedOf(given));
      endRollback(state, given);
      allowTurn(state);
      endOperatorWait(state);
    },
  },
  accept: {
    check: (state, { loss }) => {
      const offered = offeredLosses(state);
      if (offered.includes(loss)) return;
      refuse('migration.illegal-action', {
        action: `accept ${loss} in the`,
        replica: replicaText(state.input.replica),
        required: 'it must be waiting for that choice',
        actual: `it offers ${offered.length === 0 ? 'none' : offered.join(' and ')}`,
      });
    },
    apply: (state, given) => {
      decide(state, 'acceptance', { ...requestedOf(given), loss: given.loss });
      endOperatorWait(state);
    },
  },
  complete: {
    check: (state) => {
      require(state, isSoaking(state) && !isReverted(state), 'finalize', 'it must be soaking');
      const { cluster, member } = state.input.replica;
      const command = `quorumshift cluster finalize ${cluster} --only ${member}`;
      const required = `its rollout must ask its gates first, so run "${command}"`;
      require(state, !isFinalizeGated(state), 'finalize', required);
    },
    apply: (state, given) => {
      if (isRollbackHeld(state)) {
        withdraw(state, 'rollback');
        endRollback(state, given);
      }
      decide(state, 'complete', requestedOf({ ...given, reason: '' }));
      endOperatorWait(state);
      noteCancelled(state, false);
    },
  },
  abandon: {
    apply: (state, given) => {
      const abandon = decisionOf('abandoned', state.subject, given);
      decide(state, 'abandon', abandon);
      if (!('order' in given)) takeDecisions(state, [abandon]);
    },
  },
};

interface Keeping {
  onSignal(): SignalHandler;
  untilRequestsStored(): Promise<boolean> | null;
}

export function serveReplica(state: ReplicaState, log: MigrationLog, kept: Keeping): void {
  const apply = (request: PendingRequest<ReplicaRequests>): void =>
    applyRequest(state, replicaRequests, request);
  const accept = (request: PendingRequest<ReplicaRequests>): void => {
    log.requested(request.name, request.given);
    apply(request);
  };
  const withNews =
    <Given>(take: (state: ReplicaState, given: Given) => void) =>
    (given: Given): void => {
      take(state, given);
      state.news += 1;
    };
  repeatUpdates<ReplicaRequests>(state, { apply, accept });
  serveSignals(
    state,
    [
      kept.onSignal(),
      onSignal(coordinateSignal, withNews(link)),
      onSignal(memberOrderSignal, withNews(obey)),
      onSignal(leaseAnswerSignal, withNews(takeLockAnswer)),
    ],
    () => cancelReplica(state),
  );
  setHandler(statusQuery, () => replicaStatus(state));
  serveUpdates(state, replicaRequests, {
    isPaused: () => isPaused(state),
    accounts: () => [replicaAccount(state)],
    untilDurable: () => kept.untilRequestsStored(),
    accept,
  });
}

/**
 * Applies the workflow's cancellation to its state. Before the cutover a cancelled workflow rolls
 * back; after the cutover an operator decides. A migration that does not own its replica yet is
 * abandoned.
 */
export function cancelReplica(state: ReplicaState): void {
  const { view } = state;
  const decision = { by: 'cancel', reason: 'workflow cancelled' };
  if (view === null && state.earlier?.soak !== undefined) noteCancelled(state, true);
  else if (view === null && state.earlier?.record === undefined)
    takeDecisions(state, [
      decisionOf('abandoned', state.subject, { ...decision, operationId: uuid4() }),
    ]);
  else if (view === null) decideFirst(state, 'rollback', decision);
  else if (isBeforeCutover(positionOf(view))) decideFirst(state, 'rollback', decision);
  else noteCancelled(state, true);
  endOperatorWait(state);
  state.news += 1;
}

/**
 * Makes the migration report to the rollout that requests it. A migration other than the intended
 * one reports once, and stays under its operators' control.
 */
function link(state: ReplicaState, request: CoordinateRequest): void {
  const { rollout } = state;
  const { coordinator, asker } = request;
  if (!isMeant(state, request)) {
    rollout.asker = asker;
    return;
  }
  rollout.coordinator = coordinator;
  // The sender may have been terminated since it sent the signal. Sending the next report shows
  // whether the sender still runs.
  rollout.asked += 1;
}

/**
 * Whether a message is for this migration. The digest must match too, as anybody can choose an id.
 */
function isMeant(
  { input, inputDigest }: ReplicaState,
  named: Pick<MemberOrder, 'migrationId' | 'inputDigest'>,
): boolean {
  if ((named.migrationId ?? input.migrationId) !== input.migrationId) return false;
  return (named.inputDigest ?? inputDigest) === inputDigest;
}

/**
 * Applies a rollout's order. An order that is not possible now changes nothing. A report shows the
 * current state.
 */
function obey(state: ReplicaState, order: MemberOrder): void {
  if (!isMeant(state, order) || !isNew(state, order)) return;
  takeSigned(state, order);
  takeDecisions(state, order.decisions);
  allowOverrides(state, order.site?.allow);
  state.rollout.asked += 1;
  if (order.roster !== undefined) state.node.roster = order.roster;
  // Until the migration owns the replica, its phase is unknown, so an order to roll back or to
  // finalize is accepted.
  const isOpen = state.view === null;
  if (order.order === 'begin') state.rollout.mayStopUntilMs = order.notAfterMs ?? never;
  else if (order.order === 'approveCutover') {
    const { proof, by, notAfterMs: untilMs = never, checkedUntilMs = never } = order;
    if (isPresentProof(state, proof)) approve(state, proof, { by, untilMs, checkedUntilMs });
  } else if (order.order === 'throttle') replicaRequests.throttle.apply(state, order);
  else if (order.order === 'allow') replicaRequests.allow.apply(state, order);
  else if (order.order === 'abandon') replicaRequests.abandon.apply(state, order);
  else if (order.order === 'rollback') {
    const isOutdated = (order.cancelledMs ?? never) < (state.rollout.cancelledMs ?? 0);
    const isPossible = !isOutdated && (isOpen || canRollBack(state));
    if ((isPossible && state.decided.rollback === null) || isReverted(state))
      replicaRequests.rollback.apply(state, order);
    else if (!isOutdated) passRolloutHolds(state, order.passes ?? []);
  } else if (order.order === 'complete') {
    // Only an operator's finalize, and not the rollout's, replaces a pending rollback.
    const isOutdated = isRollbackHeld(state);
    if ((isOpen || isSoaking(state)) && !isOutdated) replicaRequests.complete.apply(state, order);
  } else if (order.order === 'resume' && !keepsFailure(state, order.keepsFailuresFromMs))
    replicaRequests.resume.apply(state, order);
}

/**
 * Returns whether a resume must leave the failure in place, because the migration failed while that
 * resume was on its way.
 */
function keepsFailure({ waiting, trouble }: ReplicaState, fromMs = never): boolean {
  const { problem } = trouble;
  const hasFailed = problem !== null && waiting?.kind === problem.kind;
  return hasFailed && waiting.sinceMs >= fromMs;
}

/**
 * Returns whether a pause must leave the failure in place (ROLL-6). A pause does not hold a change
 * of direction or an acceptance, so those would be retried.
 */
function staysFailed(state: ReplicaState): boolean {
  if (state.trouble.problem === null && state.earlier?.failure === undefined) return false;
  return requestedDirection(state) !== null || state.decided.acceptance !== null;
}

/**
 * Ends a wait for an operator. A report that is sent before the loop continues must not name the
 * wait.
 */
function endOperatorWait(state: ReplicaState): void {
  answerProblem(state);
  delete state.earlier?.failure;
  const { waiting } = state;
  if (waiting !== null && endedByResume.includes(waiting.kind)) state.waiting = null;
}

function approve(
  state: ReplicaState,
  { digest, generation }: ProofName,
  terms: Omit<Approval, keyof ProofName>,
): void {
  decide(state, 'approval', { digest, generation, ...terms });
}

function takeLockAnswer({ locks, node }: ReplicaState, answer: LeaseAnswer): void {
  const { group, requestId, granted, reason } = answer;
  const isKnown = locks.held.some((one) => one.requestId === requestId);
  if (isKnown) {
    // The previous holder of the lock has changed the group since the last check, so check the
    // group again.
    if (granted && locks.held.some((one) => !one.isGranted && one.reason !== null))
      delete node.verdict;
    locks.held = locks.held.map((lock) =>
      lock.requestId === requestId ? { ...lock, isGranted: granted, reason } : lock,
    );
  } else if (granted) locks.stale = [...locks.stale, { group, requestId }];
}

function require(state: ReplicaState, holds: boolean, action: string, required: string): void {
  if (holds) return;
  const replica = replicaText(state.input.replica);
  const actual = `it is in phase ${phaseOf(state) ?? state.stage}`;
  refuse('migration.illegal-action', { action, replica, required, actual });
}

function requestedOf(given: Operation & Reasoned): Requested {
  return { by: given.by, reason: given.reason, ...('order' in given && { isOrdered: true }) };
}
