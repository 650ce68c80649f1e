/**
 * The state of a fleet rollout: its position in the fleet's order, the clusters that have not
 * ended, and the requests. Clusters that have ended are in the control plane's store.
 */
import type { Notice } from '../../activities/contract.ts';
import type { ClusterResult } from '../../control/rollouts/rollout-table.ts';
import { namelessSkipText, type Decision, type Hold } from '../../core/decisions/decision.ts';
import { standingOf, type Ledger } from '../../core/decisions/ledger.ts';
import { fleetWorkflowId } from '../../core/ids.ts';
import { isBudgetSpent, planWaves, type PlannedWave } from '../../core/migration/fleet-plan.ts';
import { holdKindOf, holdsBack, type HeldAction } from '../../core/migration/hold-table.ts';
import type { SignedOrders } from '../../core/signed-orders.ts';
import type { InboxMessage } from '../../schemas/checkpoint/checkpoint.ts';
import type { KeptFleet } from '../../schemas/checkpoint/kept-run.ts';
import type {
  Allowance,
  FleetCounts,
  Lifting,
  MigrateFleetRequest,
  RolloutOutcome,
  RolloutWaiting,
} from '../messages.ts';
import type { LogState } from '../shared/audit-log.ts';
import { runHolds } from '../shared/decisions.ts';
import type { PassRequest } from '../shared/gate-passes.ts';
import { Freezes } from '../shared/hold-check.ts';
import type { PendingRequest } from '../shared/requests.ts';
import type { Storing } from '../shared/stored-run.ts';
import type { WindowState } from '../shared/windows.ts';
import type { FleetCluster, Order, Stall, Standing } from './clusters.ts';
import { Controls } from './parts/controls.ts';
import { passPosition, Queue, type Candidate } from './parts/queue.ts';
import { noteInWave, Tally } from './parts/tally.ts';
import { Waves } from './parts/waves.ts';

/** The payload of each update apart from its requester, by update name. */
export interface FleetRequests {
  pause: object;
  /** Ends a pause or stop, and retries what failed. */
  resume: Lifting & {
    /** Migrates these clusters again, although a person has rolled them back. */
    readonly clusters?: readonly string[];
  };
  /** Restarts this cluster's workflow if it is not running. */
  continuePart: { readonly part: string } & Pick<Lifting, 'lift'>;
  /** Lets the next wave begin. */
  approve: {
    /** No wave was waiting when the approval was requested. */
    readonly isRepeated?: boolean;
    /** The wave that was waiting. */
    readonly wave?: number;
    /** The wave that the operator has confirmed. */
    readonly waveName?: string;
  };
  allow: Allowance;
  /** Lets the run pass this gate from now on. */
  passGate: PassRequest;
  throttle: { readonly bytesPerSecond: number | null };
  /** Emergency stop: within seconds, nothing starts and everything in progress pauses. */
  stop: { readonly reason: string };
  /** Skips a cluster that has failed, or has not begun. */
  skip: { readonly cluster: string };
  rollback: { readonly reason: string };
  complete: { readonly only?: readonly string[] };
  /** Ends the rollout. Clusters that have begun continue by themselves. */
  abandon: { readonly reason: string };
}

/**
 * The stages in which a rollout adopts the clusters of earlier runs: unopened → adopting → adopted.
 */
export type Opening =
  | { readonly is: 'unopened' }
  /** The store did not know the rollout, so there is nothing to adopt. */
  | { readonly is: 'fresh' }
  /** The search for clusters that are running continues at the position `from`. */
  | { readonly is: 'adopting'; readonly from: number }
  | {
      readonly is: 'adopted';
      /** Adopted clusters have reported by this time, or count as in progress. */
      readonly settledMs: number;
      /** Where the search for clusters without a workflow continues; null when it is complete. */
      readonly lostFrom: number | null;
    };

export class FleetState {
  /** The fleet's workflow id. */
  readonly subject: string;
  readonly request: MigrateFleetRequest;
  startedMs: number;
  opening: Opening = { is: 'unopened' };
  clusters: readonly FleetCluster[] = [];
  /** Results to write to the store. Their clusters are then removed from the state. */
  endings: readonly ClusterResult[] = [];
  window: WindowState | null = null;
  waiting: RolloutWaiting | null = null;
  outcome: RolloutOutcome | null = null;
  news = 0;

  /** Only decisions.ts changes the ledger. */
  decisions: Ledger = [];

  // Only the files in parts/ change this group of fields.
  readonly controls: Readonly<Controls>;
  readonly queue: Readonly<Queue> = new Queue();
  readonly waves: Readonly<Waves>;
  readonly tally: Readonly<Tally> = new Tally();

  /** The waits for which a notification has been sent (shown.ts, attention.ts). */
  readonly asked: {
    /** The end of the soak was notified, and no cluster has moved or failed since. */
    toFinalize: boolean;
    /** A cluster has refused a finalize since that notification. */
    wasFinalizeRefused: boolean;
    stall?: Stall | undefined;
  } = { toFinalize: false, wasFinalizeRefused: false };
  notices: readonly Omit<Notice, 'subject'>[] = [];
  /** The stored state of the clusters that the fleet has not found yet (checkpoint.ts). */
  stored: Required<
    Pick<KeptFleet, 'begunWaves' | 'rollingBack' | 'finalizing' | 'retried' | 'failed'>
  > = {
    begunWaves: 0,
    rollingBack: [],
    finalizing: [],
    retried: [],
    failed: {},
  };

  // Only the files in shared/ change this group of fields, which a cluster has too.
  readonly storing: Storing = { stage: 'reading', version: 0 };
  readonly freezes = new Freezes();
  readonly log: LogState<PendingRequest<FleetRequests>> = { lines: [], problem: null };
  orders: readonly { readonly to: string; readonly order: Order }[] = [];
  operationIds: readonly string[];
  inbox: readonly InboxMessage[];
  /** The signed orders to pass on to clusters (shared/signed-orders.ts). */
  signed?: SignedOrders;

  constructor(request: MigrateFleetRequest, nowMs: number) {
    this.request = request;
    this.subject = fleetWorkflowId(request.fleet);
    this.inbox = request.inbox ?? [];
    this.startedMs = nowMs;
    this.controls = new Controls(request);
    this.waves = new Waves(request.policy);
    this.operationIds = request.resume === undefined ? [] : [request.resume.operationId];
  }
}

export function rollbackOf({ decisions, subject }: FleetState): Decision | null {
  return standingOf(decisions, 'rolled-back', subject) ?? null;
}

/** The newest emergency stop that stands. */
export function stopOf(state: FleetState): Hold | null {
  return runHolds(state).find(({ kind }) => kind === 'stopped') ?? null;
}

/** The newest pause that stands. */
export function pauseOf(state: FleetState): Hold | null {
  return runHolds(state).find(({ kind }) => kind === 'paused') ?? null;
}

/** Whether the fleet's stop or pause delays the action in all its clusters. */
export function isHeldFor(state: FleetState, action: HeldAction): boolean {
  return runHolds(state).some((hold) => holdsBack(holdKindOf(hold), action));
}

export function clustersAt({ clusters }: FleetState, ...standings: Standing[]): FleetCluster[] {
  return clusters.filter(({ standing }) => standings.includes(standing));
}

export function clusterNamed({ clusters }: FleetState, name: string): FleetCluster | undefined {
  return clusters.find(({ cluster }) => cluster === name);
}

/** Whether the store knew the rollout before this chain of runs. */
export function isResumed({ opening }: FleetState): boolean {
  return opening.is === 'adopting' || opening.is === 'adopted';
}

/** Whether the fleet has found every cluster that an earlier workflow began. */
export function areFound({ opening }: FleetState): boolean {
  return opening.is === 'fresh' || (opening.is === 'adopted' && opening.lostFrom === null);
}

export function wavesOf({ request, queue }: FleetState): readonly PlannedWave[] {
  const { total } = queue;
  return total === 0 ? [] : planWaves(request.policy.waves, total);
}

/**
 * The number of the current wave, whose clusters may begin or still have to soak. Failures within
 * the budget are ignored.
 */
export function waveNumber(state: FleetState): number {
  const waves = wavesOf(state);
  const unsoaked = clustersAt(state, 'under-way', 'between-steps', 'soaking', 'foreign');
  const first = Math.min(state.queue.cursor, ...unsoaked.map(({ position }) => position));
  const wave = waves.findIndex(({ to }) => first < to);
  return wave === -1 ? waves.length : wave;
}

/**
 * The wave that the rollout has reached. {@link waveNumber} goes back while the clusters of earlier
 * waves are paused or retried, and advances while they are rolled back.
 */
export function shownWave(state: FleetState): number {
  const { reached: reachedWave } = state.waves;
  if (rollbackOf(state) !== null && reachedWave !== null) return reachedWave;
  return Math.max(reachedWave ?? 0, waveNumber(state));
}

/**
 * The wave that an approval refers to. Once the rollout has asked for an approval, that approval
 * can be given even if {@link waveNumber} goes back. The wave still begins only after the earlier
 * waves.
 */
export function waveToApprove(state: FleetState): number {
  return Math.max(state.waves.asked, waveNumber(state));
}

/**
 * Whether the cluster's wave is approved. A running cluster does not prove an approval, because
 * anybody may start a cluster.
 */
export function isWaveApproved(state: FleetState, { position }: FleetCluster): boolean {
  return wavesOf(state).some(({ to }, number) => position < to && number < state.waves.approved);
}

/** Keeps what the status shows of a cluster that has ended. */
export function noteEnded(state: FleetState, position: number, result: ClusterResult): void {
  noteInWave(
    state,
    wavesOf(state).findIndex(({ to }) => position < to),
    result,
  );
}

export function deadlineMsOf({ request, startedMs }: FleetState): number {
  const { deadlineSeconds } = request.policy;
  return deadlineSeconds === null ? Infinity : startedMs + deadlineSeconds * 1000;
}

/**
 * The clusters that use up the failure budget. A cluster that waits for its second step does
 * not count, because it has recovered, and a spent budget would give it no slot.
 */
export function againstBudget(state: FleetState): FleetCluster[] {
  const failed = state.clusters.filter(({ counts }) => counts);
  return failed.filter(({ standing }) => standing !== 'between-steps');
}

/** Whether the next cluster must replace a canary that was skipped or deleted (ROLL-7). */
export function lacksCanary({ request, tally }: FleetState): boolean {
  const { ended, hasSoaked, hasSeenDeletion } = tally;
  const wasSkipped = request.policy.skipBlockedAfterSeconds !== undefined && ended.skipped > 0;
  return (wasSkipped || hasSeenDeletion) && !hasSoaked;
}

export function hasSpentBudget(state: FleetState): boolean {
  return isBudgetSpent(
    state.request.policy.failureBudget,
    againstBudget(state).length,
    state.queue.total,
  );
}

export function countsOf(state: FleetState): FleetCounts {
  const { total, cursor, ahead } = state.queue;
  const { ended } = state.tally;
  const of = (...standings: Standing[]) => clustersAt(state, ...standings).length;
  const rolledBack = clustersAt(state, 'failed').filter((one) => one.rolledBack).length;
  return {
    total,
    begun: cursor + ahead.length,
    moving: of('under-way', 'between-steps', 'foreign'),
    soaking: of('soaking', 'soaked'),
    finalized: ended.finalized,
    rolledBack: ended.rolledBack + rolledBack,
    failed: of('failed') - rolledBack,
    skipped: ended.skipped,
  };
}

/**
 * Queues an order for the cluster, behind the earlier orders. A cluster that another rollout owns
 * gets no orders.
 */
export function sendOrder(state: FleetState, member: FleetCluster, order: Order): void {
  const { cluster: to, standing, namedSlotMs: slotMs } = member;
  if (standing === 'foreign') return;
  state.orders = [
    ...state.orders,
    { to, order: { ...order, ...(slotMs !== undefined && { slotMs }) } },
  ];
}

/**
 * Sends the cluster its wave's approval. The person who started the rollout counts as the approver
 * of the first wave.
 */
export function sendApproval(state: FleetState, member: FleetCluster): void {
  const wave = wavesOf(state).findIndex(({ to }) => member.position < to);
  const onBehalfOf = state.waves.approvers[wave] ?? state.request.requestedBy;
  sendOrder(state, member, { order: 'approve', onBehalfOf });
}

/** Ends the clusters that an operator has skipped before they began. */
export function leaveOut(state: FleetState): void {
  for (const one of state.queue.candidates)
    if (state.queue.skip.includes(one.cluster)) skipCandidate(state, one, namelessSkipText);
}

export function skipCandidate(
  state: FleetState,
  { cluster, position }: Candidate,
  reason: string,
): void {
  passPosition(state, position);
  const result = { cluster, outcome: 'skipped', reason } as const;
  noteEnded(state, position, result);
  state.endings = [...state.endings, result];
}

export function notify(state: FleetState, kind: Notice['kind'], text: string): void {
  state.notices = [...state.notices, { kind, text }];
}
