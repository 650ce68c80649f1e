/**
 * The state of a cluster rollout: its members, the requests, and the last check of the group. It is
 * plain JSON, so that a run that continues as new can hand over all of it.
 */
import type { Recalled } from '../../activities/contract.ts';
import { isSpared } from '../../core/migration/compaction.ts';
import type { Hold } from '../../core/migration/holds.ts';
import { addOverrides, type SiteTerms } from '../../core/migration/overrides.ts';
import type { GroupHealth, Refusal } from '../../core/raft/quorum.ts';
import type { SignedOrders } from '../../core/signed-orders.ts';
import type { ClusterRollout, RolloutMember } from '../../schemas/cluster-rollout.ts';
import type { KeptCluster } from '../../schemas/kept-run.ts';
import type {
  Allowance,
  ClusterStage,
  ClusterStatus,
  Decision,
  MemberOrder,
  MigrateClusterRequest,
  RolloutWaiting,
} from '../messages.ts';
import type { LogState } from '../shared/audit-log.ts';
import type { Unsigned } from '../shared/children.ts';
import type { Keeping } from '../shared/kept-run.ts';
import type { Notified } from '../shared/notices.ts';
import type { Told } from '../shared/problems.ts';
import type { PendingRequest } from '../shared/requests.ts';
import type { WindowState } from '../shared/windows.ts';
import {
  canGoBack,
  isAdopted,
  isBeginning,
  isGoingBack,
  isMoved,
  isOpen,
  isRetrying,
  isSoaking,
  Member,
  noteResume,
  type Rollback,
} from './members.ts';
import { ReplayedRules, rules } from './rules.ts';
import {
  areFound,
  isOver,
  rollsBackAll,
  type Direction,
  type Lifecycle,
  type Preflight,
  type Stages,
} from './stages.ts';

export type Order = Unsigned<MemberOrder, 'operationId' | 'migrationId'>;

/** The payload of each update apart from its requester, by update name. */
export interface ClusterRequests {
  pause: object;
  /** Ends a pause, and retries what failed, as a new migration if the old one has ended. */
  resume: {
    /** The pause count at the time of the request. A later pause takes precedence. */
    readonly pauses?: number;
    /** Its second step begins without a slot of its fleet. */
    readonly takesSlot?: boolean;
  };
  approve: object;
  allow: Allowance;
  throttle: { readonly bytesPerSecond: number | null };
  /** Leaves the member where it is. It must not be in progress, or must have left its group. */
  skip: { readonly member: string; readonly departed?: boolean };
  /** One member, or (null) all that have moved, the newest first. */
  rollback: {
    readonly member: string | null;
    readonly reason: string;
    /** If no member can be rolled back, the rollout ends instead of refusing. */
    readonly endsIfNone?: boolean;
  };
  /** Replaces the list of members, after the group's membership has changed. */
  amend: { readonly members: readonly RolloutMember[] };
  /** Finalizes all members in their soak. */
  complete: object;
  /** Ends the workflow; the members' migrations continue independently. */
  abandon: { readonly reason: string };
}

export class ClusterState extends ReplayedRules implements Stages {
  /** Raised by any change that needs a conversion (earlier-state.ts). */
  readonly version = 2;
  /** Where the rollout is read from, and how it was started. */
  readonly request: MigrateClusterRequest;
  rollout: ClusterRollout | null = null;
  readonly startedMs: number;
  lifecycle: Lifecycle = { is: 'unread', early: [] };
  direction: Direction = { is: 'forward' };
  preflight: Preflight = { is: 'due' };
  waiting: RolloutWaiting | null = null;
  /** Absent in a run that an earlier release began. */
  notified?: Notified;
  told?: Told;
  news = 0;

  /** Its exchange with the control store (earlier-run.ts). */
  keeping?: Keeping;
  /** The store's answer, until the loop has applied it. */
  recalled?: Recalled;
  /** The decisions of an earlier workflow that concern single members. */
  earlier?: Pick<KeptCluster, 'approvedBy' | 'rollbacks'>;
  /** The input has been compared with the machines' records, also by an earlier workflow. */
  isVerified?: boolean;
  /** The id belongs to another input, so the workflow fails without changing anything. */
  refusal?: { readonly of: 'store' | 'record'; readonly difference: string };

  members: Member[] = [];

  /** The group, as its members answered last. */
  group: LastCheck | null = null;
  /** Only with `smallGroup`: the most voters that a check has seen. */
  voters?: number;
  refusals: readonly Refusal[] = [];
  order: readonly string[] = [];
  transfer: LastTransfer = { atMs: 0, problem: null };
  /**
   * Only if the members start sealed: the soaking migrations whose members were last found in the
   * group (unsealing.ts).
   */
  unsealed?: string;
  window: WindowState | null = null;

  operationIds: readonly string[] = [];
  /** To be passed on (shared/signed-orders.ts). */
  signed?: SignedOrders;
  /** Absent in state from earlier releases. */
  site?: SiteTerms;
  paused: boolean;
  /** The pause that an earlier workflow has left, until it is lifted. */
  heldBy?: Hold;
  /** Raised by each pause: a resume that was requested before one does not end it. */
  pauses = 0;
  bytesPerSecond: number | null;
  /** The last throttle was an operator's, and not its fleet's. */
  isThrottledAlone?: boolean;
  /** Who approved the cutovers; null if nobody has yet. */
  approvedBy: string | null = null;
  /** `unhealthy-node` was allowed for the next finalize. */
  mayBeUnhealthy?: boolean;
  finalizeRefusal?: FinalizeRefusal;
  /** While a member has trouble: since when, and who has left the group (departures.ts). */
  departures?: {
    readonly sinceMs: number;
    readonly members: readonly string[];
    /** Those of the members whose replicas were deleted. */
    readonly deleted?: readonly string[];
    /** Those that serve without a record of their migrations. */
    readonly rebuilt?: readonly string[];
    /** The group has a server that the rollout does not know, as after a replacement. */
    readonly hasNewServer?: boolean;
    /** The machines that gave the last check no valid answer, and those that answer pings again. */
    readonly silent?: readonly string[];
    readonly returned?: readonly string[];
  };
  /** Since when each of those has had a successor in a healthy group (replaced-members.ts). */
  replaced?: Readonly<Record<string, number>>;
  /** The voters that the group had before the first member began. */
  firstVoters?: number;
  /** Who has requested that the deleted members are given up. */
  dropsDeletedFor?: string;
  abandon: Decision | null = null;
  /** A run under this id has requested a member's migration or a leadership transfer. */
  isTouched?: boolean;
  /** Set while the cluster is unhealthy, unreachable or refused (blocked.ts). */
  blocked?: { readonly sinceMs: number; readonly reason: string };
  /** An operator has skipped it in its fleet. */
  isSkipped?: boolean;
  /** A record showed an open migration, and is read again at this time. */
  giveUpAfterMs?: number;
  /** Why it ends as skipped: it has touched no member, or its group was deleted. */
  gaveUp?: string;
  /** How many migrations were begun again after a rescue (AVAIL-7). */
  rescues?: number;
  /** The members that replace the present ones before the next action. */
  amendment?: readonly RolloutMember[];
  /** Its members are no longer those of its fleet's pinned configuration. */
  isAmended?: boolean;
  /** Its second step begins when its fleet has a slot. */
  needsSlot = false;

  /** To be sent to members, oldest first. */
  orders: readonly { readonly to: string; readonly order: Order }[] = [];
  readonly log: LogState<PendingRequest<ClusterRequests>> = { lines: [], problem: null };
  readonly fleet: FleetLink;

  constructor(request: MigrateClusterRequest, nowMs: number) {
    super();
    this.site = addOverrides(request);
    const { rollout, coordinator, paused = false, bytesPerSecond = null } = request;
    this.request = request;
    this.startedMs = nowMs;
    this.paused = paused;
    if (request.resume !== undefined) this.operationIds = [request.resume.operationId];
    this.bytesPerSecond = bytesPerSecond;
    // Above the numbers of every earlier run, also of one that was terminated.
    this.fleet = { coordinator, asked: 0, reports: nowMs };
    if (rollout.kind === 'given') takeRollout(this, rollout.input);
  }
}

/** Why the members were not finalized (finalize-check.ts). */
interface FinalizeRefusal extends NonNullable<ClusterStatus['finalizeRefusal']> {
  /** The first of these refusals in a row. */
  readonly sinceMs: number;
  /** In whose name it is tried again; null for an operator's own request. */
  readonly repeatsFor: string | null;
}

export interface LastCheck extends GroupHealth {
  readonly atMs: number;
  /** {@link progressOf} when the members were queried; absent in state from earlier releases. */
  readonly progress?: string;
}

/** The last leadership transfer that was requested. */
export interface LastTransfer {
  readonly atMs: number;
  /** The leader at that time; absent in state from earlier releases. */
  readonly from?: string;
  /** Why the request failed. */
  readonly problem: string | null;
  /** That leader has no way to transfer its leadership. */
  readonly isImpossible?: boolean;
  /** Absent once it no longer counts, and in state from earlier releases. */
  readonly round?: TransferRound | undefined;
}

/** The requests to one leader before one stop (step-downs.ts). */
export interface TransferRound {
  readonly isRollback: boolean;
  readonly requests: number;
  /** How many of them took effect, apart from the last. */
  readonly stepDowns: number;
  /** Before the last. */
  readonly term: string;
  readonly isHeld?: boolean;
}

/** The fleet that the rollout reports to. */
export interface FleetLink {
  /** Its workflow id; null if there is none. */
  coordinator: string | null;
  /** Raised whenever it asks for a report, or gives an order. */
  asked: number;
  reports: number;
  /** The slot of the last order that named one; absent if none has. */
  slotMs?: number;
  /** Its last report was of a failure, so the fleet has given this slot away. */
  lostSlotMs?: number | undefined;
  /** The fleet has ended or skipped the cluster, so it no longer notifies for it. */
  isUnfollowed?: boolean;
}

export function takeRollout(state: ClusterState, rollout: ClusterRollout): void {
  const { policy, members } = rollout;
  state.rollout = rollout;
  state.lifecycle = { is: 'finding', hasAsked: false, away: [] };
  const step = policy.shape === 'binary' ? 'binary' : 'storage';
  state.members = members.map((spec) => new Member(spec, step));
  if (policy.approval === 'none') state.approvedBy ??= rollout.requestedBy;
  state.bytesPerSecond ??= policy.replica.bytesPerSecond;
}

/**
 * Returns the cluster's rollout.
 * @throws before its pinned configuration has been read
 */
export function rolloutOf({ rollout }: Pick<ClusterState, 'rollout'>): ClusterRollout {
  if (rollout === null) throw new Error('the rollout’s pinned configuration has not been read yet');
  return rollout;
}

export function siteTermsOf(state: ClusterState): SiteTerms {
  return addOverrides(state, rolloutOf(state).policy.allow);
}

/** What a cluster of a fleet knows of its rollout before it has read the pinned configuration. */
export function unreadRollout({ request: { rollout } }: ClusterState) {
  if (rollout.kind === 'given') throw new Error('a rollout that was given is never unread');
  const { cluster, rolloutId = '', snapshot } = rollout;
  return { cluster, rolloutId, snapshot, members: [] };
}

/** The name under which a fleet's cluster carries its membership (membership.ts). */
export const membershipName = 'fleet.members';

export function lacksMembership({ request, signed }: ClusterState): boolean {
  return request.rollout.kind === 'snapshot' && signed !== undefined && !(membershipName in signed);
}

export function clusterNameOf({ request: { rollout } }: ClusterState): string {
  return rollout.kind === 'given' ? rollout.input.cluster : rollout.cluster;
}

export function membersAt(state: ClusterState, ...stages: Member['stage'][]): Member[] {
  return state.members.filter(({ stage }) => stages.includes(stage));
}

/** The members that are neither finalized nor skipped, nor about to be given up. */
export function remainingMembers({ members }: ClusterState): Member[] {
  return members.filter(
    ({ stage, givenUp }) => stage !== 'finalized' && stage !== 'skipped' && givenUp === undefined,
  );
}

export function memberNamed(state: ClusterState, name: string): Member | undefined {
  return state.members.find(({ spec }) => spec.member === name);
}

/** The earlier of its own deadline and its fleet's; Infinity if it has none. */
export function deadlineMsOf({ rollout, startedMs, request }: ClusterState): number {
  const seconds = rollout?.policy.deadlineSeconds ?? null;
  const own = seconds === null ? Infinity : startedMs + seconds * 1000;
  return Math.min(own, request.deadlineAtMs ?? Infinity);
}

export function waitsForSlot(state: ClusterState, nowMs: number): boolean {
  return state.needsSlot && state.fleet.coordinator !== null && nowMs < deadlineMsOf(state);
}

/** Members that are rolled back for good, in their order: the newest first. */
export function goingBack(state: ClusterState): Member[] {
  return membersAt(state, 'moving', 'soaking', 'failed')
    .filter(({ back }) => back?.next === 'out')
    .toSorted((a, b) => (b.movedAs ?? Infinity) - (a.movedAs ?? Infinity));
}

/** Whether every pending member has passed the preflight. */
export function isChecked(state: ClusterState): boolean {
  return state.preflight.is === 'passed' || membersAt(state, 'pending').length === 0;
}

export function haveAllEnded(state: ClusterState): boolean {
  return membersAt(state, 'finalized', 'skipped', 'rolled-back').length === state.members.length;
}

export function stageOf(state: ClusterState, nowMs: number): ClusterStage {
  if (state.lifecycle.is === 'ended') return 'ended';
  // Its fleet would take any later stage for a canary that has soaked.
  if (state.gaveUp !== undefined || state.refusal !== undefined) return 'preflight';
  const isForward = state.direction.is === 'forward';
  const isBack = !isForward && haveAllEnded(state) && rules.endsAsRollingBack(state);
  if (isOver(state) || isBack) return isForward ? 'finalizing' : 'rolling-back';
  if (goingBack(state).length > 0) return 'rolling-back';
  const final = membersAt(state, 'soaking').filter((one) => one.final !== null);
  // A fleet treats this stage as the end of the soak, and gives the cluster's slot away.
  const areAll =
    final.length + membersAt(state, 'finalized', 'skipped').length === state.members.length;
  if (final.length > 0 && (areAll || !rules.keepsSlotWhileMoving(state))) return 'finalizing';
  const isMoving = membersAt(state, 'moving').length > 0;
  if (waitsForSlot(state, nowMs) || (!isChecked(state) && !isMoving)) return 'preflight';
  const undecided = membersAt(state, 'failed', 'rolled-back');
  // Members that an earlier run rolled back are retried as soon as all members are found.
  const isFinding = !areFound(state) && rules.movesWhileFinding(state);
  const goesOn = isFinding || (undecided.every(isRetrying) && rules.movesWhileRetrying(state));
  if (undecided.length > 0) return goesOn ? 'moving' : 'failed';
  if (isMoving || membersAt(state, 'pending').length > 0) return 'moving';
  return haveAllEnded(state) && rules.endsAsFinalizing(state) ? 'finalizing' : 'soaking';
}

/** Sends an order after those before it. */
export function sendOrder(state: ClusterState, member: Member, order: Order): void {
  if (order.order === 'pause') member.isPaused = true;
  if (order.order === 'resume') Object.assign(member, { isPaused: false, mayBePaused: false });
  if (order.order === 'rollback') member.isOrderedBack = true;
  // A failure that is known already is retried, whatever its time.
  const keepsFailuresFromMs = Math.max(Date.now(), (member.report?.waiting?.sinceMs ?? 0) + 1);
  const inSlot = order.order === 'resume' && state.fleet.coordinator !== null;
  if (order.order === 'resume' && rules.ignoresResumedFailure(state)) noteResume(member);
  const sent = inSlot ? { ...order, keepsFailuresFromMs } : order;
  state.orders = [...state.orders, { to: member.spec.member, order: sent }];
}

/** Rolls one member back, or (null) all that can be. Members that have not begun are skipped. */
export function rollBack(
  state: ClusterState,
  name: string | null,
  { by, reason }: Decision,
  pauses: number = state.pauses,
): void {
  const decision = { by, reason };
  delete state.finalizeRefusal;
  delete state.mayBeUnhealthy;
  if (areFound(state)) {
    const isOfAll = name === null || rollsBackAll(state);
    state.direction = { is: isOfAll ? 'all-back' : 'member-back', decision };
  } else if (name === null) {
    state.direction = { is: 'back-once-found', decision, pauses };
    return;
  }
  const back: Rollback = { by, reason, next: 'out', sentMs: null, pauses };
  for (const member of state.members) {
    const isMeant = name === null ? canGoBack(member) : member.spec.member === name;
    // An earlier resume must not restart it once it has rolled back.
    if (isMeant && rules.dropsRetryAtRollback(state)) member.wantsRetry = false;
    if (isMeant) rollBackMember(member, ownRollback(state, member, back));
    else if (name !== null) continue;
    else if (member.stage === 'pending') {
      const changes = { stage: 'skipped', migrationId: null, foreign: null };
      Object.assign(member, changes, { reason: `rolled back: ${reason}` });
    } else if (member.stage === 'failed' && member.report?.outcome === 'rolled-back') {
      member.stage = 'rolled-back';
    } else if (isAdopted(member.report)) member.stage = 'skipped';
  }
}

/**
 * Attributes a rollback. A member that is rolling back by itself does not do so for the requester,
 * or for that reason.
 */
function ownRollback(state: ClusterState, member: Member, back: Rollback): Rollback {
  const reason = member.back === null && isGoingBack(member) ? member.report?.reason : null;
  return reason && rules.keepsOwnRollback(state) ? { ...back, by: 'quorumshift', reason } : back;
}

/**
 * Marks a member for its rollback. A member that never began, or has nothing left on its machine,
 * counts as rolled back at once.
 */
function rollBackMember(member: Member, back: Rollback): void {
  const { migrationId, report } = member;
  const hasNothing = report?.phase === null && !isOpen(member) && member.isRecorded === undefined;
  const isBack = migrationId === null || hasNothing || report?.outcome === 'rolled-back';
  const stage = isBack ? 'rolled-back' : isBeginning(member) ? 'moving' : member.stage;
  Object.assign(member, { stage, back, reason: back.reason });
  if (member.turn !== 'cancelled') return;
  // It serves again, so the group is checked before it rolls back.
  member.turn = undefined;
  if (!isBack && report !== null && isOpen(member)) {
    member.stage = isSoaking(report) ? 'soaking' : 'moving';
  }
}

/** A text that changes whenever a member has reported. */
export function progressOf({ members }: ClusterState): string {
  return members.map(({ step, attempt, report }) => [step, attempt, report?.seq]).join(' ');
}

export function movedCount(state: ClusterState): number {
  return state.members.filter((one) => isMoved(one) && !isSpared(one)).length;
}

/** Names the given-up members for a roster. Empty if there are none. */
export function givenUpOf({ members }: ClusterState): { givenUp?: string[] } {
  const givenUp = members.filter((one) => one.givenUp).map(({ spec }) => spec.member);
  return givenUp.length === 0 ? {} : { givenUp };
}
