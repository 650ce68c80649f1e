/**
 * What a cluster's rollout knows: its members, what was requested, and what it was told of the
 * group. Plain JSON: a run that continues as new hands it over whole.
 */
import type { GroupHealth, Refusal } from '../../core/raft/quorum.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type {
  ClusterOrder,
  ClusterStage,
  Decision,
  MemberOrder,
  MigrateClusterRequest,
  RolloutOutcome,
  RolloutWaiting,
} from '../messages.ts';
import type { LogState } from '../shared/audit-log.ts';
import type { Unsigned } from '../shared/children.ts';
import type { PendingRequest } from '../shared/requests.ts';
import type { WindowState } from '../shared/windows.ts';
import {
  canGoBack,
  isBeginning,
  isMoved,
  isOpen,
  isRetrying,
  isSoaking,
  Member,
  noteResume,
  type Rollback,
} from './members.ts';

export type Order = Unsigned<MemberOrder, 'operationId' | 'migrationId'>;

/** By the name of the update; what each says besides who requests it. */
export interface ClusterRequests {
  pause: object;
  /** Ends a pause, and tries again what failed, as a new migration where the old one has ended. */
  resume: {
    /** Those before it: a later one counts more. */
    readonly pauses?: number;
    /** Its second step begins without a slot of its fleet. */
    readonly takesSlot?: boolean;
  };
  approve: object;
  throttle: { readonly bytesPerSecond: number | null };
  /** Leaves the member where it is; it must not be under way. */
  skip: { readonly member: string };
  /** One member, or (null) all that have moved, the newest first. */
  rollback: { readonly member: string | null; readonly reason: string };
  /** Finalizes all that soak. */
  complete: object;
  /** Ends the workflow; the members' migrations go on by themselves. */
  abandon: { readonly reason: string };
}

/** Why a wait, without its time. */
export type Reason = Omit<RolloutWaiting, 'sinceMs'>;

export class ClusterState {
  /** Raised by a change that a run under way could not read. */
  readonly version = 1;
  /**
   * It replays a history that an earlier release wrote, and has to decide as that one did. From the
   * end of that history on, today's rules hold.
   */
  hasOldRules = false;
  /** The same for the rules that came after those: it is also true whenever `hasOldRules` is. */
  hasSecondRules = false;
  /** And for the next ones. */
  hasThirdRules = false;
  /** Where the rollout is read from, and how it was started. */
  readonly request: MigrateClusterRequest;
  rollout: ClusterRollout | null = null;
  readonly startedMs: number;
  outcome: RolloutOutcome | null = null;
  reason: string | null = null;
  /** It has come to its outcome, which is being written down. */
  isOver = false;
  waiting: RolloutWaiting | null = null;
  news = 0;

  members: Member[] = [];
  /** Migrations of an earlier run: `asked` while they have not all reported. */
  found: 'no' | 'asked' | 'yes' = 'no';
  /** Every member that is to begin has passed its preflight. */
  isChecked = false;
  /** What keeps it from beginning; looked at again then, or (null) after the next request. */
  problem: { readonly waiting: Reason; readonly untilMs: number | null } | null = null;
  /** Members whose machines do not say how they stand, and are needed now. */
  away: readonly { readonly host: string; readonly reason: string }[] = [];

  /** The group, as its members answered last. */
  group: LastCheck | null = null;
  refusals: readonly Refusal[] = [];
  order: readonly string[] = [];
  transfer: LastTransfer = { atMs: 0, problem: null };
  window: WindowState | null = null;

  operationIds: readonly string[] = [];
  paused: boolean;
  /** Raised by each pause: a resume that was requested before one does not end it. */
  pauses = 0;
  bytesPerSecond: number | null;
  /** Who lets cutovers begin; null: nobody yet. */
  approvedBy: string | null = null;
  rollback: Decision | null = null;
  /** That rollback is of all members, not of one. */
  rollsBackAll?: boolean;
  abandon: Decision | null = null;
  /** Its second step begins when its fleet has a slot. */
  needsSlot = false;

  /** Orders that came before the rollout was read: lines of the audit log name it. */
  early: readonly ClusterOrder[] = [];
  /** To be sent to members, oldest first. */
  orders: readonly { readonly to: string; readonly order: Order }[] = [];
  readonly log: LogState<PendingRequest<ClusterRequests>> = { lines: [], problem: null };
  readonly fleet: FleetLink;

  constructor(request: MigrateClusterRequest, nowMs: number) {
    const { rollout, coordinator, paused = false, bytesPerSecond = null } = request;
    this.request = request;
    this.startedMs = nowMs;
    this.paused = paused;
    this.bytesPerSecond = bytesPerSecond;
    // Above the numbers of every earlier run, also of one that was terminated.
    this.fleet = { coordinator, asked: 0, reports: nowMs };
    if (rollout.kind === 'given') takeRollout(this, rollout.input);
  }
}

export interface LastCheck extends GroupHealth {
  readonly atMs: number;
  /** {@link progressOf} when the members were asked; absent in what earlier releases have kept. */
  readonly progress?: string;
}

/** A leader was asked to hand over. */
export interface LastTransfer {
  readonly atMs: number;
  /** Who; absent in what earlier releases have kept. */
  readonly from?: string;
  /** Why it could not be asked. */
  readonly problem: string | null;
}

/** The fleet that the rollout reports to. */
export interface FleetLink {
  /** Its workflow id; null: there is none. */
  coordinator: string | null;
  /** Raised whenever it asks for a report, or gives an order. */
  asked: number;
  reports: number;
  /** Of the last order that named a slot; absent: none has. */
  slotMs?: number;
}

export function takeRollout(state: ClusterState, rollout: ClusterRollout): void {
  const { policy, members } = rollout;
  state.rollout = rollout;
  const step = policy.shape === 'binary' ? 'binary' : 'storage';
  state.members = members.map((spec) => new Member(spec, step));
  if (policy.approval === 'none') state.approvedBy ??= rollout.requestedBy;
  state.bytesPerSecond ??= policy.replica.bytesPerSecond;
}

/** @throws before its snapshot has been read */
export function rolloutOf({ rollout }: Pick<ClusterState, 'rollout'>): ClusterRollout {
  if (rollout === null) throw new Error('the rollout’s pinned configuration has not been read yet');
  return rollout;
}

export function clusterNameOf({ request: { rollout } }: ClusterState): string {
  return rollout.kind === 'given' ? rollout.input.cluster : rollout.cluster;
}

export function membersAt(state: ClusterState, ...stages: Member['stage'][]): Member[] {
  return state.members.filter(({ stage }) => stages.includes(stage));
}

export function memberNamed(state: ClusterState, name: string): Member | undefined {
  return state.members.find(({ spec }) => spec.member === name);
}

/** The earlier of its own deadline and its fleet's; Infinity: it has none. */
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

/** Nobody begins who has not passed the preflight. */
export function isChecked(state: ClusterState): boolean {
  return state.isChecked || membersAt(state, 'pending').length === 0;
}

export function haveAllEnded(state: ClusterState): boolean {
  return membersAt(state, 'finalized', 'skipped', 'rolled-back').length === state.members.length;
}

export function stageOf(state: ClusterState, nowMs: number): ClusterStage {
  if (state.outcome !== null) return 'ended';
  const isBack = state.rollback !== null && haveAllEnded(state) && !state.hasOldRules;
  if (state.isOver || isBack) return state.rollback === null ? 'finalizing' : 'rolling-back';
  if (goingBack(state).length > 0) return 'rolling-back';
  const final = membersAt(state, 'soaking').filter((one) => one.final !== null);
  // A fleet takes this stage for the end of the soak, and gives the cluster's slot away.
  const areAll =
    final.length + membersAt(state, 'finalized', 'skipped').length === state.members.length;
  if (final.length > 0 && (areAll || state.hasSecondRules)) return 'finalizing';
  const isMoving = membersAt(state, 'moving').length > 0;
  if (waitsForSlot(state, nowMs) || (!isChecked(state) && !isMoving)) return 'preflight';
  const undecided = membersAt(state, 'failed', 'rolled-back');
  // What an earlier run has rolled back is tried again as soon as all members are found.
  const isFinding = state.found !== 'yes' && !state.hasSecondRules;
  const goesOn = isFinding || (undecided.every(isRetrying) && !state.hasOldRules);
  if (undecided.length > 0) return goesOn ? 'moving' : 'failed';
  return isMoving || membersAt(state, 'pending').length > 0 ? 'moving' : 'soaking';
}

/** Sends an order after those before it. */
export function sendOrder(state: ClusterState, member: Member, order: Order): void {
  if (order.order === 'pause') member.isPaused = true;
  if (order.order === 'resume') member.isPaused = false;
  if (order.order === 'rollback') member.isOrderedBack = true;
  if (order.order === 'resume' && !state.hasSecondRules) noteResume(member);
  state.orders = [...state.orders, { to: member.spec.member, order }];
}

/** Rolls one member back, or (null) all that can be; what has not begun is left out. */
export function rollBack(state: ClusterState, name: string | null, { by, reason }: Decision): void {
  if (name === null || state.found === 'yes') state.rollback = { by, reason };
  if (name === null) state.rollsBackAll = true;
  // Applied to the members once it is known how an earlier run has left them.
  if (name === null && state.found !== 'yes') return;
  const back: Rollback = { by, reason, next: 'out', sentMs: null, pauses: state.pauses };
  for (const member of state.members) {
    const isMeant = name === null ? canGoBack(member) : member.spec.member === name;
    // A resume from before must not begin it anew once it is back.
    if (isMeant && !state.hasThirdRules) member.wantsRetry = false;
    if (isMeant) rollBackMember(member, back);
    else if (name !== null) continue;
    else if (member.stage === 'pending') {
      const changes = { stage: 'skipped', migrationId: null, foreign: null };
      Object.assign(member, changes, { reason: `rolled back: ${reason}` });
    } else if (member.stage === 'failed' && member.report?.outcome === 'rolled-back') {
      member.stage = 'rolled-back';
    }
  }
}

/** One that never began, or has nothing left on its machine, is back at once. */
function rollBackMember(member: Member, back: Rollback): void {
  const { migrationId, report } = member;
  const hasNothing = report?.phase === null && !isOpen(member) && member.isRecorded === undefined;
  const isBack = migrationId === null || hasNothing || report?.outcome === 'rolled-back';
  const stage = isBack ? 'rolled-back' : isBeginning(member) ? 'moving' : member.stage;
  Object.assign(member, { stage, back, reason: back.reason });
  if (member.turn !== 'cancelled') return;
  // It serves again, so the group is checked before it goes back.
  member.turn = undefined;
  if (!isBack && report !== null && isOpen(member)) {
    member.stage = isSoaking(report) ? 'soaking' : 'moving';
  }
}

/** Another text whenever a member has reported. */
export function progressOf({ members }: ClusterState): string {
  return members.map(({ step, attempt, report }) => [step, attempt, report?.seq]).join(' ');
}

export function movedCount(state: ClusterState): number {
  return state.members.filter(isMoved).length;
}
