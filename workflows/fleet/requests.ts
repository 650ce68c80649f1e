/** The requests that operators may send to a fleet rollout. */
import { setHandler, uuid4 } from '@temporalio/workflow';

import type { FleetPage } from '../../activities/messages/store.ts';
import {
  namelessSkipText,
  decisionOf,
  idsOf,
  liftOf,
  type Hold,
} from '../../core/decisions/decision.ts';
import { standingOf } from '../../core/decisions/ledger.ts';
import { clusterWorkflowId } from '../../core/ids.ts';
import { isStanding } from '../../core/migration/overrides.ts';
import {
  clusterReportSignal,
  fleetStatusQuery,
  partGoneSignal,
  signedOrdersSignal,
} from '../messages.ts';
import { actionOf, type AuditLog } from '../shared/audit-log.ts';
import { endedBy, isHeld, requireNamed, requireRoom, runHolds } from '../shared/decisions.ts';
import { passOf, requireGate } from '../shared/gate-passes.ts';
import { onKeptHold } from '../shared/hold-check.ts';
import {
  onSignal,
  postpone,
  repeatUpdates,
  serveSignals,
  type SignalHandler,
} from '../shared/inbox.ts';
import {
  applyRequest,
  refuse,
  serveUpdates,
  type PendingRequest,
  type RequestRow,
  type RequestTable,
} from '../shared/requests.ts';
import { storeCalls } from '../shared/store-calls.ts';
import { needsStore, untilDurable } from '../shared/stored-run.ts';
import { fleetAccounts } from './accounts.ts';
import { fleetLine } from './audit-lines.ts';
import { isUnread, type FleetCluster } from './clusters.ts';
import { rollbackRecordOf, takeDecisions } from './decisions.ts';
import { allowOverrides, throttleTo } from './parts/controls.ts';
import { addSkips } from './parts/queue.ts';
import { approveWaves } from './parts/waves.ts';
import { endCluster, isUnfollowed, receiveReport, requestFinalize } from './results.ts';
import type { ClusterRollouts } from './rollouts.ts';
import {
  areFound,
  clusterNamed,
  clustersAt,
  countsOf,
  isResumed,
  leaveOut,
  pauseOf,
  rollbackOf,
  sendOrder,
  waveNumber,
  wavesOf,
  waveToApprove,
  type FleetRequests,
  type FleetState,
} from './state.ts';
import { fleetStatus, stageOf } from './status.ts';

export type FleetLog = AuditLog<PendingRequest<FleetRequests>>;

/** The context that the actions of a run share. */
export interface FleetRun {
  readonly state: FleetState;
  readonly rollouts: ClusterRollouts;
  readonly log: FleetLog;
}

/** These requests move no cluster forward, so they do not wait for the audit log. */
const atOnce: readonly (keyof FleetRequests)[] = ['pause', 'stop', 'allow', 'throttle', 'abandon'];

export const fleetRequests: RequestTable<FleetState, FleetRequests> = {
  pause: holding('paused'),
  stop: holding('stopped'),
  resume: {
    check: (state, given) => {
      const isRead = state.storing.stage !== 'reading';
      requireNamed(state, given, { isRead, undoable: undoableRollbacks(state) });
      const other = given.clusters?.find((name) => !clusterNamed(state, name)?.rolledBack);
      if (other === undefined && (rollbackOf(state) === null || !given.clusters?.length)) return;
      const required = 'a person must have rolled that cluster back, and not the whole fleet';
      refuseIn(state, `migrate ${other ?? 'a cluster'} again in`, required, 'not so');
    },
    apply: (state, { clusters = [], ends = [], ...given }) => {
      const wasHeld = isHeld(state);
      // Lift only holds. A cluster's later rollback with the same author and reason gets the same
      // id, so that id must stay usable.
      const holds = idsOf(runHolds(state)).filter((id) => ends.includes(id));
      takeDecisions(state, liftOf(state.subject, holds, given), () => {
        if (isHeld(state)) return;
        for (const member of state.clusters) {
          const isNamed = rollbackRecordOf(member).some(({ id }) => ends.includes(id));
          if (isNamed || clusters.includes(member.cluster)) member.rolledBack = undefined;
        }
        resume(state, wasHeld);
      });
    },
  },
  continuePart: {
    apply: (state, { part, lift = [], ...given }) => {
      takeDecisions(state, liftOf(state.subject, lift, given));
      const member = clusterNamed(state, part);
      if (member?.standing !== 'failed' || !member.absent || member.rolledBack) return;
      member.retry ||= rollbackOf(state) === null || member.rollingBack;
    },
  },
  approve: {
    check: (state, { signed, waveName }) => {
      const next = wavesOf(state)[waveToApprove(state)]?.name ?? 'none';
      if (waveName !== undefined && waveName !== next)
        refuseIn(state, 'approve', `the next wave must be ${waveName}`, next);
      const isAsked = state.request.policy.approval === 'per-wave';
      require(state, isAsked, 'approve', 'its policy must require approval for each wave');
      // A signed approval may be repeated, to deliver the signed order to machines that missed it.
      const isRepeated = signed !== undefined && countsOf(state).failed > 0;
      const required = 'a wave must be waiting for approval';
      require(state, lacksApproval(state, waveToApprove(state)) || isRepeated, 'approve', required);
    },
    apply: (state, { isRepeated = false, wave = waveNumber(state), by }) => {
      if (!isRepeated) approveWaves(state, wave + 1, { [wave]: by });
    },
  },
  allow: {
    check: (state, { allow }) => {
      const once = allow.find((name) => !isStanding(name));
      if (once === undefined) return;
      refuseIn(state, `allow ${once} in`, 'that must be given to one cluster or member', 'a fleet');
    },
    apply: (state, { allow }) => {
      allowOverrides(state, allow);
    },
  },
  passGate: {
    check: (state, { gate }) =>
      requireGate(`fleet ${state.request.fleet}`, state.request.policy.gates, gate),
    apply: (state, given) => {
      takeDecisions(state, passOf(state, given));
    },
  },
  throttle: {
    apply: (state, { bytesPerSecond }) => {
      throttleTo(state, bytesPerSecond, bytesPerSecond === null);
      for (const member of clustersAt(state, 'under-way', 'between-steps', 'failed')) {
        sendOrder(state, member, { order: 'throttle', bytesPerSecond });
      }
    },
  },
  skip: {
    check: (state, { cluster }) => {
      const member = clusterNamed(state, cluster);
      if (
        member === undefined ||
        isIdle(member) ||
        isUnread(member) ||
        member.isBlocked ||
        member.isDeleted
      )
        return;
      refuseIn(state, `skip ${cluster} in`, 'the cluster must not be in progress', member.standing);
    },
    apply: (state, { cluster, ...given }) => {
      const member = clusterNamed(state, cluster);
      const reason = namelessSkipText;
      const subject = clusterWorkflowId(cluster);
      if (standingOf(state.decisions, 'skipped', subject) === undefined)
        takeDecisions(state, [decisionOf('skipped', subject, given)]);
      if (member === undefined) {
        addSkips(state, [cluster]);
        leaveOut(state);
        return;
      }
      // A cluster in progress keeps its slot until it reports its end, because it may be about to
      // begin.
      const mayEnd =
        member.isBlocked === true ||
        member.isDeleted === true ||
        member.report?.stage === 'preflight';
      if (mayEnd && !member.absent && !isUnread(member)) {
        sendOrder(state, member, { order: 'give-up' });
      }
      if (isIdle(member) || isUnread(member)) {
        if (isUnread(member)) sendOrder(state, member, { order: 'abandon', reason });
        const back =
          member.rolledBack && ({ outcome: 'rolled-back', reason: member.reason } as const);
        endCluster(state, member, back ?? { outcome: 'skipped', reason });
      }
    },
  },
  rollback: {
    // A signed rollback may be repeated, to deliver the signed order to machines that missed it.
    check: (state, { signed }) => {
      const isOpen = rollbackOf(state) === null || signed !== undefined;
      require(state, isOpen, 'roll back', 'it must not be rolling back');
    },
    apply: (state, given) => {
      // Two requests can both pass the check while the first is still waiting for the audit log.
      if (rollbackOf(state) !== null) return;
      takeDecisions(state, [decisionOf('rolled-back', state.subject, given)]);
      for (const member of state.clusters) member.finalize = undefined;
    },
  },
  complete: {
    check: (state, { only }) => {
      const soaking = new Set(clustersAt(state, 'soaking', 'soaked').map(({ cluster }) => cluster));
      require(state, soaking.size > 0, 'finalize', 'a cluster must be soaking');
      const other = only?.find((name) => !soaking.has(name));
      if (other !== undefined) refuseIn(state, 'finalize', `${other} must be soaking`, 'not');
    },
    apply: (state, { only }) => {
      for (const member of clustersAt(state, 'soaking', 'soaked'))
        if (only?.includes(member.cluster) !== false) requestFinalize(state, member);
    },
  },
  abandon: {
    check: (state) => require(state, state.outcome === null, 'abandon', 'it must not have ended'),
    apply: (state, given) => {
      const { reason } = given;
      takeDecisions(state, [decisionOf('abandoned', state.subject, given)]);
      // A cluster that still waits for the pinned configuration has done nothing.
      for (const member of clustersAt(state, 'under-way')) {
        if (member.report !== null && !isUnread(member)) continue;
        sendOrder(state, member, { order: 'abandon', reason, ifUnread: true });
      }
    },
  },
};

/** Applies a request whose audit line is durable, or that does not have to wait for its line. */
export function applyLogged(state: FleetState, request: PendingRequest<FleetRequests>): void {
  if (request.name === 'complete' && !haveReported(state)) postpone(state, request);
  else applyRequest(state, fleetRequests, request);
}

function haveReported(state: FleetState): boolean {
  const isUnheard = (one: FleetCluster): boolean => one.report === null && !one.absent;
  return areFound(state) && !(isResumed(state) && clustersAt(state, 'under-way').some(isUnheard));
}

/** Applies the requests that an earlier workflow has accepted, or that this one has postponed. */
export function repeatRequests(state: FleetState, log: FleetLog): void {
  repeatUpdates<FleetRequests>(state, {
    apply: (request) => applyLogged(state, request),
    accept: (request) => accept(state, log, request),
  });
}

function signalsOf({ state, rollouts }: FleetRun): SignalHandler[] {
  return [
    onSignal(clusterReportSignal, (report) => {
      if (isUnfollowed(state, report)) {
        const { cluster: to, rolloutId } = report;
        state.orders = [...state.orders, { to, order: { order: 'unfollowed', rolloutId } }];
      }
      receiveReport(state, report, Date.now());
    }),
    onSignal(partGoneSignal, ({ part }) => {
      const member = clusterNamed(state, part);
      if (member !== undefined) member.heardMs = 0;
      state.news += 1;
    }),
    onSignal(signedOrdersSignal, (given) => rollouts.passOn(given)),
    onKeptHold(
      () => state.request.rolloutId,
      (hold) => takeDecisions(state, [hold]),
    ),
  ];
}

/** @param isStored whether the control store has the present decisions */
export function serveFleet(run: FleetRun, isStored = () => true): void {
  const { state, log } = run;
  // These requests are newer than the stored state, so they are applied after the store has been
  // read.
  if (!needsStore(state)) repeatRequests(state, log);
  serveSignals(state, signalsOf(run), () => cancelFleet(state, log));
  setHandler(fleetStatusQuery, () => fleetStatus(state, Date.now()));
  serveUpdates(state, fleetRequests, {
    check: (name) => {
      if (state.controls.abandon !== undefined)
        refuseIn(state, name, 'it must not have ended', 'abandoned');
    },
    verify: ({ name, given }) => {
      if (name !== 'skip' || clusterNamed(state, given.cluster) !== undefined) return null;
      if (state.queue.candidates.some(({ cluster }) => cluster === given.cluster)) return null;
      return requireListed(state, given.cluster);
    },
    accept: (request) => accept(state, log, request),
    isPaused: () => pauseOf(state) !== null,
    accounts: () => fleetAccounts(state),
    untilDurable: () => untilDurable(state.log, isStored),
  });
}

export function accept(
  state: FleetState,
  log: FleetLog,
  request: PendingRequest<FleetRequests>,
): void {
  const { name, given } = request;
  const line = fleetLine(state, {
    by: given.by,
    action: actionOf(name),
    reason: reasonOf(request),
    key: given.operationId,
  });
  log.accept(line, withArrivalState(state, request), { isAtOnce: atOnce.includes(name) });
}

/** Refuses an unknown cluster. Only the store has the names of all clusters. */
async function requireListed(state: FleetState, name: string): Promise<void> {
  const { snapshot } = state.request;
  for (let from: number | null = 0; from !== null;) {
    const page: FleetPage = await storeCalls().readFleetPage({ snapshot, from, limit: 100 });
    if (page.clusters.some(({ cluster }) => cluster === name)) return;
    from = page.next;
  }
  refuseIn(state, `skip ${name} in`, 'the cluster must be part of the rollout', 'not');
}

/** Records the current wave or holds in the request, because the request takes effect later. */
function withArrivalState(
  state: FleetState,
  request: PendingRequest<FleetRequests>,
): typeof request {
  const { name, given } = request;
  if (name === 'approve') return { name, given: { ...given, ...approvalOf(state) } };
  if (name !== 'resume') return request;
  return { name, given: { ...given, ends: endedBy(state, given, undoableRollbacks(state)) } };
}

/**
 * The wave that an approval arriving now applies to, and whether that wave was approved already.
 */
function approvalOf(state: FleetState): FleetRequests['approve'] {
  const wave = waveToApprove(state);
  return { wave, isRepeated: !lacksApproval(state, wave) };
}

function lacksApproval(state: FleetState, wave: number): boolean {
  return state.waves.approved <= wave;
}

/** Treats a cancellation as an emergency stop. Nothing is undone, and an operator decides. */
export function cancelFleet(state: FleetState, log?: FleetLog): void {
  const stopped = { by: 'cancel', reason: 'the workflow was cancelled' };
  fleetRequests.stop.apply(state, { ...stopped, operationId: uuid4() });
  log?.add(fleetLine(state, { ...stopped, action: 'stop' }));
  state.news += 1;
}

function reasonOf({ name, given }: PendingRequest<FleetRequests>): string {
  if (name === 'throttle') return `${given.bytesPerSecond ?? 'no limit'}`;
  if (name === 'allow') return given.allow.join(', ');
  if (name === 'passGate') return `${given.gate}: ${given.reason}`;
  if (name === 'skip') return given.cluster;
  if (name === 'continuePart') return given.part;
  if (name === 'resume') return given.clusters?.join(', ') ?? '';
  return ['pause', 'stop', 'rollback', 'abandon'].includes(name) ? (given.reason ?? '') : '';
}

function holding(kind: Hold['kind']): RequestRow<FleetState, object> {
  return {
    check: (state) => requireRoom(state, kind),
    apply: (state, given) => takeDecisions(state, [decisionOf(kind, state.subject, given)]),
  };
}

function undoableRollbacks(state: FleetState): string[] {
  return rollbackOf(state) === null ? idsOf(state.clusters.flatMap(rollbackRecordOf)) : [];
}

/** Retries each failed cluster once its slots are free. */
function resume(state: FleetState, wasHeld: boolean): void {
  for (const member of state.clusters) {
    // A cluster waits for its turn to roll back.
    const mayContinue = rollbackOf(state) === null || member.rollingBack;
    const needsResume = wasHeld && !member.absent;
    member.lost = 0;
    // A person's rollback or abandon is undone only by a resume that names it.
    const isAbandoned = member.absent && member.report?.outcome === 'abandoned';
    if (!mayContinue || isAbandoned || (member.rolledBack && !member.rollingBack)) continue;
    if (member.standing === 'failed') Object.assign(member, { retry: true, isRetried: true });
    else if (needsResume) sendOrder(state, member, { order: 'resume' });
  }
}

/** Whether this rollout is currently migrating none of the cluster's members. */
function isIdle({ standing }: FleetCluster): boolean {
  return ['failed', 'foreign', 'between-steps'].includes(standing);
}

function require(state: FleetState, holds: boolean, action: string, required: string): void {
  if (!holds) refuseIn(state, action, required, stageOf(state));
}

function refuseIn(state: FleetState, action: string, required: string, is: string): never {
  const subject = `fleet ${state.request.fleet}`;
  refuse('rollout.illegal-action', { action, subject, required, actual: `it is ${is}` });
}
