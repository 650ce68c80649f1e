/**
 * The state of a fleet rollout: its position in the fleet's order, the clusters that have not
 * ended, and the requests. Clusters that have ended are in the control plane's store.
 */
import type { ClusterResult, FleetCluster as Listed, Notice } from '../../activities/contract.ts';
import type { Effect } from '../../core/migration/compaction.ts';
import { isBudgetSpent, planWaves, type PlannedWave } from '../../core/migration/fleet-plan.ts';
import { type HeldAction, holdsBack } from '../../core/migration/hold-table.ts';
import type { Hold } from '../../core/migration/holds.ts';
import { addOverrides, type SiteTerms } from '../../core/migration/overrides.ts';
import type { SignedOrders } from '../../core/signed-orders.ts';
import type { KeptFleet } from '../../schemas/kept-run.ts';
import type {
  Allowance,
  Decision,
  FleetCounts,
  FleetStatus,
  Lifting,
  MigrateFleetRequest,
  RolloutOutcome,
  RolloutWaiting,
} from '../messages.ts';
import type { LogState } from '../shared/audit-log.ts';
import { Freezes } from '../shared/hold-check.ts';
import type { PendingRequest } from '../shared/requests.ts';
import type { Storing } from '../shared/stored-run.ts';
import type { WindowState } from '../shared/windows.ts';
import {
  cut,
  pack,
  unpack,
  type FleetCluster,
  type Order,
  type PackedCluster,
  type Stall,
  type Standing,
} from './clusters.ts';

/** The payload of each update apart from its requester, by update name. */
export interface FleetRequests {
  pause: object;
  /** Ends a pause or stop, and retries what failed. */
  resume: Lifting & {
    /** The pause count at the time of the request. A later pause takes precedence. */
    readonly pauses?: number;
    /** Migrates these clusters again, although a person has rolled them back. */
    readonly clusters?: readonly string[];
  };
  /** Starts the workflow of this cluster again, if it has none. It lifts no pause. */
  continuePart: { readonly part: string };
  /** Lets the next wave begin. */
  approve: {
    /** No wave was waiting when it was requested. */
    readonly isRepeated?: boolean;
    /** The wave that was waiting. */
    readonly wave?: number;
    /** The wave that the operator has confirmed. */
    readonly waveName?: string;
  };
  allow: Allowance;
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

/** A cluster that has not begun, with its position in the pinned configuration. */
export interface Candidate extends Listed {
  readonly position: number;
}

type Ending = 'finalized' | 'rolledBack' | 'partly' | 'skipped';

/** How a rollout takes up the work of earlier runs: unopened → adopting → adopted. */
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
  readonly request: MigrateFleetRequest;
  startedMs: number;
  /** Its exchange with the control store, and what it has taken from there (stored-run.ts). */
  readonly storing: Storing = { stage: 'reading', version: 0 };
  stored?: Pick<KeptFleet, 'begunWaves' | 'rollingBack' | 'finalizing' | 'retried'>;
  opening: Opening = { is: 'unopened' };
  /** The number of clusters in the pinned configuration; 0 until it is read. */
  total = 0;
  /** All positions below `cursor` have begun. `ahead` lists the later positions that have begun. */
  cursor = 0;
  ahead: readonly number[] = [];
  /** Read ahead from the pinned configuration. `nextPage` is null once all of it has been read. */
  candidates: readonly Candidate[] = [];
  nextPage: number | null = 0;
  clusters: readonly FleetCluster[] = [];
  /** Clusters begun so far. */
  begun = 0;
  readonly ended: Record<'finalized' | 'rolledBack' | 'skipped', number> = {
    finalized: 0,
    rolledBack: 0,
    skipped: 0,
  };
  /**
   * The counts of ended clusters by wave, for the status. Earlier releases have only the totals.
   */
  endedByWave?: Readonly<Record<number, Partial<Record<Ending, number>>>>;
  /** The first skipped clusters and their reasons, for the status. */
  skippedClusters?: FleetStatus['skippedClusters'];
  /** The furthest that {@link waveNumber} has been, for the status. */
  reachedWave?: number;
  /** A cluster has ended with some of its members finalized. It is counted as skipped. */
  hasPartlyMoved?: boolean;
  /** A cluster has migrated members, and they have soaked. */
  hasSoaked?: boolean;
  /** A cluster was deleted during its rollout, so its soak has shown nothing. */
  hasSeenDeletion?: boolean;
  /** The wave whose need of an approval was notified last. */
  askedWave?: number;
  /** The end of the soak was notified, and no cluster has moved or failed since. */
  hasAskedToFinalize?: true;
  /** A cluster has refused a finalize since then. */
  wasFinalizeRefused?: true;
  /** The total effect (freed space, downtime) of the clusters. */
  effect?: Effect;
  /** Clusters have ended under an earlier release, which did not store their downtime. */
  lacksDowntimes?: true;
  /** Skipped by name before they began. */
  skip: readonly string[] = [];
  /** The number of waves that may begin, and of those whose beginning is in the audit log. */
  approvedWaves: number;
  announcedWaves = 0;
  paused = false;
  /** The pause that an interrupted workflow has left, until it is lifted. */
  heldBy?: Hold;
  holds?: readonly Hold[];
  /** The last resume also lifts operators' pauses of its parts, or a rollback those of clusters. */
  liftsAll?: boolean;
  /** When that resume took effect. It may reach a cluster hours later, and lifts no newer pause. */
  resumedMs?: number;
  /** That resume's orders have not all arrived. */
  isLifting = false;
  /** Raised by each pause and stop. */
  pauses = 0;
  stall?: Stall | undefined;
  stopped: Decision | null = null;
  rollback: Decision | null = null;
  /** When that was requested, or 0 after an interruption. It overrides no newer pause. */
  rollbackMs?: number;
  abandon?: Decision;
  bytesPerSecond: number | null = null;
  /** An operator has removed the limit. Otherwise null above means the limit of the policy. */
  isLimitRemoved?: boolean;
  window: WindowState | null = null;
  readonly freezes = new Freezes();
  /** Since when each freeze, by its id, has kept clusters of this wave from beginning. */
  frozenWave?: {
    readonly wave: number;
    readonly sinceMs: Readonly<Record<string, number>>;
  };
  waiting: RolloutWaiting | null = null;
  outcome: RolloutOutcome | null = null;
  operationIds: readonly string[] = [];
  /** The signed orders to pass on to clusters (shared/signed-orders.ts). */
  signed?: SignedOrders;
  /** Absent in state from earlier releases. */
  site?: SiteTerms;
  news = 0;
  orders: readonly { readonly to: string; readonly order: Order }[] = [];
  /** Results to write to the store. Their clusters are then removed from the state. */
  endings: readonly ClusterResult[] = [];
  notices: readonly Omit<Notice, 'subject'>[] = [];
  readonly log: LogState<PendingRequest<FleetRequests>> = { lines: [], problem: null };

  constructor(request: MigrateFleetRequest, nowMs: number) {
    this.site = addOverrides(request);
    const { approval, waves } = request.policy;
    this.request = request;
    this.startedMs = nowMs;
    if (request.resume !== undefined) this.operationIds = [request.resume.operationId];
    // The start is the approval of the first wave.
    this.approvedWaves = approval === 'per-wave' ? 1 : waves.length;
  }
}

/** The state in the compact form that a run hands to the next when it continues as new. */
export interface PackedFleet extends Omit<FleetState, 'clusters' | 'candidates'> {
  readonly clusters: readonly PackedCluster[];
}

/** Shared among the reports that are handed over: Temporal allows 2 MB for all of the state. */
const reasonLetters = 100_000;

/** A status names no more clusters than this. */
const mostNeedy = 100;

export function packFleet(state: FleetState): PackedFleet {
  const { candidates: _again, clusters, ...kept } = state;
  const needy = new Set(
    clusters.filter((one) => one.stall ?? one.report?.attention).slice(0, mostNeedy),
  );
  const letters = Math.ceil(
    reasonLetters / (clustersAt(state, 'under-way', 'failed').length + needy.size),
  );
  return {
    ...kept,
    nextPage: kept.cursor,
    clusters: clusters.map((one) => pack(one, letters, needy.has(one))),
  };
}

export function unpackFleet(packed: PackedFleet, nowMs: number): FleetState {
  const clusters = packed.clusters.map((one) => unpack(one, nowMs));
  return { ...packed, clusters, candidates: [] };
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

/** Returns whether the fleet is paused or stopped, so that nothing is to move or begin. */
export function isHeld({ paused, stopped }: FleetState): boolean {
  return paused || stopped !== null;
}

/** Whether the fleet's stop or pause delays the action in all its clusters. */
export function isHeldFor({ paused, stopped }: FleetState, action: HeldAction): boolean {
  return (stopped !== null && holdsBack('stop', action)) || (paused && holdsBack('pause', action));
}

export function wavesOf({ request, total }: FleetState): readonly PlannedWave[] {
  return total === 0 ? [] : planWaves(request.policy.waves, total);
}

/** The wave whose clusters may begin, or are to soak. Failures within the budget are ignored. */
export function waveNumber(state: FleetState): number {
  const waves = wavesOf(state);
  const unsoaked = clustersAt(state, 'under-way', 'between-steps', 'soaking', 'foreign');
  const first = Math.min(state.cursor, ...unsoaked.map(({ position }) => position));
  const wave = waves.findIndex(({ to }) => first < to);
  return wave === -1 ? waves.length : wave;
}

/**
 * The wave that the rollout has reached. {@link waveNumber} goes back while the clusters of earlier
 * waves are paused or retried, and advances while they are rolled back.
 */
export function shownWave(state: FleetState): number {
  const { reachedWave, rollback } = state;
  if (rollback !== null && reachedWave !== undefined) return reachedWave;
  return Math.max(reachedWave ?? 0, waveNumber(state));
}

/**
 * The wave that an approval refers to. Once the rollout has asked for one, it can be given even if
 * {@link waveNumber} goes back. The wave still begins only after the earlier ones.
 */
export function waveToApprove(state: FleetState): number {
  return Math.max(state.askedWave ?? 0, waveNumber(state));
}

/** Whether the cluster's wave is approved. That it runs is no proof, since anybody may start it. */
export function isWaveApproved(state: FleetState, { position }: FleetCluster): boolean {
  return wavesOf(state).some(({ to }, number) => position < to && number < state.approvedWaves);
}

const endings = {
  finalized: 'finalized',
  'rolled-back': 'rolledBack',
  partly: 'partly',
  abandoned: 'skipped',
  skipped: 'skipped',
} as const satisfies Record<ClusterResult['outcome'], Ending>;

/** Counts the end of the cluster at this position for its wave. */
function countInWave(state: FleetState, position: number, outcome: ClusterResult['outcome']): void {
  const wave = wavesOf(state).findIndex(({ to }) => position < to);
  const counts = state.endedByWave?.[wave] ?? {};
  const name = endings[outcome];
  const counted = { ...counts, [name]: (counts[name] ?? 0) + 1 };
  state.endedByWave = { ...state.endedByWave, [wave]: counted };
}

/** These bound the size of a status. */
const namedSkips = 50;
const skipReasonLetters = 400;

/** Keeps what the status shows of a cluster that has ended. */
export function noteEnded(
  state: FleetState,
  position: number,
  { cluster, outcome, reason }: ClusterResult,
): void {
  countInWave(state, position, outcome);
  const { skippedClusters: named = [] } = state;
  if (endings[outcome] !== 'skipped' || named.length >= namedSkips) return;
  const wave = wavesOf(state).findIndex(({ to }) => position < to);
  state.skippedClusters = [
    ...named,
    { cluster, wave, reason: reason && cut(reason, skipReasonLetters) },
  ];
}

export function deadlineMsOf({ request, startedMs }: FleetState): number {
  const { deadlineSeconds } = request.policy;
  return deadlineSeconds === null ? Infinity : startedMs + deadlineSeconds * 1000;
}

/**
 * Counts the clusters that use up the failure budget. A cluster that waits for its second step does
 * not count, because it has recovered, and a spent budget would give it no slot.
 */
export function failuresOf(state: FleetState): number {
  const failed = state.clusters.filter(({ counts }) => counts);
  return failed.filter(({ standing }) => standing !== 'between-steps').length;
}

/** Whether the next cluster must replace a canary that was skipped or deleted (ROLL-7). */
export function lacksCanary({ request, ended, hasSoaked, hasSeenDeletion }: FleetState): boolean {
  const wasSkipped = request.policy.skipBlockedAfterSeconds !== undefined && ended.skipped > 0;
  return (wasSkipped || hasSeenDeletion === true) && hasSoaked !== true;
}

export function hasSpentBudget(state: FleetState): boolean {
  return isBudgetSpent(state.request.policy.failureBudget, failuresOf(state), state.total);
}

export function countsOf(state: FleetState): FleetCounts {
  const { total, cursor, ahead, ended } = state;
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

export function hasBegun({ cursor, ahead }: FleetState, position: number): boolean {
  return position < cursor || ahead.includes(position);
}

/** Records that the cluster at this position has begun, or never will. */
export function passPosition(state: FleetState, position: number): void {
  const ahead = new Set([...state.ahead, position]);
  while (ahead.delete(state.cursor)) state.cursor += 1;
  state.ahead = [...ahead].filter((one) => one > state.cursor);
  state.candidates = state.candidates.filter((one) => one.position !== position);
}

/** Sends an order after those before it. A rollout that is not this fleet's gets none. */
export function sendOrder(state: FleetState, member: FleetCluster, order: Order): void {
  const { cluster: to, standing, namedSlotMs: slotMs } = member;
  if (standing === 'foreign') return;
  const { resumedMs, rollbackMs } = state;
  const liftsAll = state.liftsAll === true && !wasPausedSince(member, resumedMs);
  const isSelective = order.order === 'resume' && !liftsAll;
  const liftsPauses = order.order === 'resume' && liftsAll;
  // The cluster compares the times too, because its report of a later pause may be on its way.
  const requestedMs = (liftsAll ? resumedMs : undefined) ?? rollbackMs;
  const isTimed = (liftsPauses || order.order === 'rollback') && requestedMs !== undefined;
  const named = {
    ...order,
    ...(slotMs !== undefined && { slotMs }),
    ...(isSelective && { liftsOnlyOwn: true as const }),
    ...(isTimed && { requestedMs }),
    // A rollback was requested last, and that waits for a member that somebody may be repairing.
    ...(liftsPauses && resumedMs === undefined && { keepsMemberPauses: true as const }),
  };
  state.orders = [...state.orders, { to, order: named }];
}

function wasPausedSince({ accounts = [] }: FleetCluster, sinceMs = Infinity): boolean {
  return accounts.some(({ holds = [] }) => holds.some(({ atMs = 0 }) => atMs > sinceMs));
}

/** Ends the clusters that an operator has skipped before they began. */
export function leaveOut(state: FleetState): void {
  for (const one of state.candidates)
    if (state.skip.includes(one.cluster)) skipCandidate(state, one, 'an operator skipped it');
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
