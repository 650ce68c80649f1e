/**
 * The state of a cluster rollout. It is plain JSON, and checkpoint.ts says which parts outlive the
 * workflow. Any file may read the state, but each part is changed only by the file that declares
 * the part's type.
 */
import type { Decision, StandingKind } from '../../core/decisions/decision.ts';
import { standingOf, type Ledger } from '../../core/decisions/ledger.ts';
import { clusterWorkflowId, replicaWorkflowId } from '../../core/ids.ts';
import { isSpared } from '../../core/migration/compaction.ts';
import { holdKindOf, holdsBack, type HeldAction } from '../../core/migration/hold-table.ts';
import { addOverrides, type SiteTerms } from '../../core/migration/overrides.ts';
import type { SignedOrders } from '../../core/signed-orders.ts';
import type { InboxMessage } from '../../schemas/checkpoint/checkpoint.ts';
import type { ClusterRollout, RolloutMember } from '../../schemas/cluster-rollout.ts';
import type {
  Allowance,
  ClusterStage,
  Lifting,
  MemberOrder,
  MemberReport,
  MigrateClusterRequest,
  Passing,
  RolloutWaiting,
} from '../messages.ts';
import type { LogState } from '../shared/audit-log.ts';
import type { Unsigned } from '../shared/children.ts';
import { runHolds } from '../shared/decisions.ts';
import type { PassRequest } from '../shared/gate-passes.ts';
import { Gates } from '../shared/gate-rules.ts';
import { Freezes } from '../shared/hold-check.ts';
import type { Notified } from '../shared/notices.ts';
import type { Told } from '../shared/problems.ts';
import type { PendingRequest } from '../shared/requests.ts';
import type { Storing } from '../shared/stored-run.ts';
import type { WindowState } from '../shared/windows.ts';
import { isGone } from './member/removal.ts';
import { isMoved, isOpen, isRetrying, isSpent, Member } from './members.ts';
import { Checks } from './parts/checks.ts';
import { Controls, takePolicy } from './parts/controls.ts';
import { Departed } from './parts/departed.ts';
import { EarlyEnd } from './parts/early-end.ts';
import { Finalizing } from './parts/finalizing.ts';
import { FleetLink } from './parts/fleet-link.ts';
import { Rescues } from './parts/rescues.ts';
import { areFound, becomeFinding, isOver, rollsBackAll, Stages } from './parts/stages.ts';
import { Takeover } from './parts/takeover.ts';
import type { LastTransfer } from './parts/transfer.ts';

export type Order = Unsigned<MemberOrder, 'operationId' | 'migrationId'>;

/** The payload of each update apart from its requester, by update name. */
export interface ClusterRequests {
  pause: object;
  /**
   * Ends a pause, and retries the failed members. A member whose migration has ended gets a new
   * migration.
   */
  resume: Lifting & {
    /** The cluster's second step begins without waiting for a slot from its fleet. */
    readonly takesSlot?: boolean;
  };
  /** Restarts this member's workflow if it is not running. */
  continuePart: { readonly part: string } & Pick<Lifting, 'lift'>;
  approve: object;
  allow: Allowance;
  /** Lets the run pass this gate from now on. */
  passGate: PassRequest;
  throttle: { readonly bytesPerSecond: number | null };
  /** Skips the member. The member must not be in progress, or must have left its group. */
  skip: { readonly member: string; readonly departed?: boolean };
  /**
   * Rolls back one member. If `member` is null, rolls back all members that have moved, the newest
   * first.
   */
  rollback: Passing & {
    readonly member: string | null;
    readonly reason: string;
    /** If no member can be rolled back, the rollout ends instead of refusing. */
    readonly endsIfNone?: boolean;
  };
  /** Replaces the list of members, after the group's membership has changed. */
  amend: { readonly members: readonly RolloutMember[] };
  /** Finalizes all members in their soak. */
  complete: { readonly isOfWave?: true; readonly only?: readonly string[] };
  /** Ends the workflow; the members' migrations continue independently. */
  abandon: { readonly reason: string };
}

export class ClusterState {
  /** Where the rollout is read from, and how it was started. */
  readonly request: MigrateClusterRequest;
  readonly startedMs: number;
  /**
   * A counter that any file increments to wake the loop, after a change that may affect the next
   * action.
   */
  news = 0;

  // Only this file changes this group of fields.
  readonly rollout: ClusterRollout | null = null;
  readonly members: readonly Member[] = [];
  /** The wait that a status shows. */
  readonly waiting: RolloutWaiting | null = null;
  readonly window: WindowState | null = null;

  /** Only decisions.ts changes the ledger. */
  decisions: Ledger = [];

  // Only the files in parts/ change this group of fields.
  readonly stages: Readonly<Stages> = new Stages();
  readonly controls: Readonly<Controls>;
  readonly checks: Readonly<Checks> = new Checks();
  readonly transfer: LastTransfer = { atMs: 0, problem: null };
  readonly finalizing: Readonly<Finalizing> = new Finalizing();
  readonly departed: Readonly<Departed> = new Departed();
  readonly earlyEnd: Readonly<EarlyEnd> = new EarlyEnd();
  readonly takeover: Readonly<Takeover> = new Takeover();
  readonly rescues: Readonly<Rescues> = new Rescues();
  readonly fleet: Readonly<FleetLink>;

  // Only the files in shared/ change this group of fields, which a fleet has too.
  readonly storing: Readonly<Storing> = { stage: 'reading', version: 0 };
  readonly log: Readonly<LogState<PendingRequest<ClusterRequests>>> = { lines: [], problem: null };
  readonly freezes: Readonly<Freezes> = new Freezes();
  readonly gates: Readonly<Gates> = new Gates();
  /** The notifications that have been sent. */
  readonly notices: { readonly events: Readonly<Notified>; readonly problem: Readonly<Told> } = {
    events: {},
    problem: { members: [], remedy: '', atMs: 0 },
  };
  /** The orders that still have to be sent to members, oldest first (shared/children.ts). */
  readonly orders: readonly { readonly to: string; readonly order: Order }[] = [];
  /** The ids of the latest requests, to recognize retries (shared/requests.ts). */
  readonly operationIds: readonly string[];
  readonly inbox: readonly InboxMessage[];
  /** The signed orders to pass on to members (shared/signed-orders.ts). */
  readonly signed?: SignedOrders;

  constructor(request: MigrateClusterRequest, nowMs: number) {
    const { rollout, coordinator, resume } = request;
    this.request = request;
    this.inbox = request.inbox ?? [];
    this.startedMs = nowMs;
    this.controls = new Controls(request);
    this.fleet = new FleetLink(coordinator, nowMs);
    this.operationIds = resume === undefined ? [] : [resume.operationId];
    if (rollout.kind === 'given') takeRollout(this, rollout.input);
  }

  /** The rollout's workflow id. */
  get subject(): string {
    return clusterWorkflowId(clusterNameOf(this));
  }
}

type Own = { -readonly [Field in keyof ClusterState]: ClusterState[Field] };

export function takeRollout(state: Own, rollout: ClusterRollout): void {
  const step = rollout.policy.shape === 'binary' ? 'binary' : 'storage';
  state.rollout = rollout;
  state.members = rollout.members.map((spec) => new Member(spec, step));
  becomeFinding(state);
  takePolicy(state, rollout);
}

/** Restores the state that the previous workflow has passed on beside the checkpoint. */
export function takeFound(state: Own, found: Partial<ClusterState>): void {
  Object.assign(state, found);
}

export function replaceMembers(state: Own, members: readonly Member[]): void {
  state.members = members;
  state.rollout = { ...rolloutOf(state), members: members.map(({ spec }) => spec) };
}

export function showWait(state: Own, waiting: RolloutWaiting | null): void {
  state.waiting = waiting;
}

export function noteWindow(state: Own, window: WindowState): void {
  state.window = window;
  state.news += 1;
}

/**
 * Returns the cluster's rollout.
 * @throws before its pinned configuration has been read
 */
export function rolloutOf({ rollout }: Pick<ClusterState, 'rollout'>): ClusterRollout {
  if (rollout === null) throw new Error('the rollout’s pinned configuration has not been read yet');
  return rollout;
}

/** The site terms for the members. They omit the safeguards, which the rollout applies itself. */
export function siteTermsOf(state: ClusterState): SiteTerms {
  const { safeguards: _own, ...terms } = addOverrides(
    state.controls,
    rolloutOf(state).policy.allow,
  );
  return terms;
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
    (one) => one.stage !== 'finalized' && one.stage !== 'skipped' && !isGone(one),
  );
}

export function memberNamed(state: ClusterState, name: string): Member | undefined {
  return state.members.find(({ spec }) => spec.member === name);
}

/** The earlier of the cluster's deadline and its fleet's deadline; Infinity if there is neither. */
export function deadlineMsOf({ rollout, startedMs, request }: ClusterState): number {
  const seconds = rollout?.policy.deadlineSeconds ?? null;
  const own = seconds === null ? Infinity : startedMs + seconds * 1000;
  return Math.min(own, request.deadlineAtMs ?? Infinity);
}

export function lacksSlot(state: ClusterState, nowMs: number): boolean {
  return state.fleet.needsSlot && state.fleet.coordinator !== null && nowMs < deadlineMsOf(state);
}

/**
 * Whether the cluster lacks a slot, and has no open or failed migration to handle in the meantime.
 */
export function waitsForSlot(state: ClusterState, nowMs: number): boolean {
  const isBusy = (one: Member): boolean => isOpen(one) || one.stage === 'failed';
  return lacksSlot(state, nowMs) && !state.members.some(isBusy);
}

/** The position of the newest cutover; 0 before the first. */
export function lastCutover({ members }: ClusterState): number {
  return Math.max(0, ...members.map(({ movedAs }) => movedAs ?? 0));
}

/**
 * The members that are to roll back without a retry, in the order of their rollbacks, the newest
 * first.
 */
export function goingBack(state: ClusterState): Member[] {
  return membersAt(state, 'moving', 'soaking', 'failed')
    .filter(({ back }) => back?.next === 'out')
    .toSorted((a, b) => (b.movedAs ?? Infinity) - (a.movedAs ?? Infinity));
}

/** Whether every pending member has passed the preflight. */
export function isChecked(state: ClusterState): boolean {
  return state.stages.preflight.is === 'passed' || membersAt(state, 'pending').length === 0;
}

export function haveAllEnded(state: ClusterState): boolean {
  return membersAt(state, 'finalized', 'skipped', 'rolled-back').length === state.members.length;
}

export function stageOf(state: ClusterState, nowMs: number): ClusterStage {
  if (state.stages.lifecycle.is === 'ended') return 'ended';
  // A rollout that ends early stays in `preflight`. Otherwise its fleet would count the rollout as
  // a canary that has soaked.
  if (state.earlyEnd.reason !== undefined || state.takeover.conflict !== undefined)
    return 'preflight';
  const isForward = state.stages.direction.is === 'forward';
  const isBack = !isForward && haveAllEnded(state);
  if (isOver(state) || isBack) return isForward ? 'finalizing' : 'rolling-back';
  if (goingBack(state).length > 0) return 'rolling-back';
  const final = membersAt(state, 'soaking').filter((one) => one.ordered.final !== null);
  // A fleet treats this stage as the end of the soak, and gives the cluster's slot away.
  const areAll =
    final.length + membersAt(state, 'finalized', 'skipped').length === state.members.length;
  if (final.length > 0 && areAll) return 'finalizing';
  const isMoving = membersAt(state, 'moving').length > 0;
  if (waitsForSlot(state, nowMs) || (!isChecked(state) && !isMoving)) return 'preflight';
  const undecided = membersAt(state, 'failed', 'rolled-back');
  // Members that an earlier run rolled back are retried as soon as all members are found.
  const isFinding = !areFound(state);
  const goesOn = isFinding || undecided.every(isRetrying);
  if (undecided.length > 0) return goesOn ? 'moving' : 'failed';
  // A member may report its soak while the order to roll back and begin again is in transit.
  const beginsAgain = membersAt(state, 'soaking').some(({ back }) => back?.next === 'again');
  if (isMoving || beginsAgain || membersAt(state, 'pending').length > 0) return 'moving';
  return haveAllEnded(state) ? 'finalizing' : 'soaking';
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
  const givenUp = members.filter((one) => isGone(one)).map(({ spec }) => spec.member);
  return givenUp.length === 0 ? {} : { givenUp };
}

/**
 * The members that a resume retries. During a rollback, a member that has rolled back is not
 * retried.
 */
export function retriedByResume(state: ClusterState): Member[] {
  const back = goingBack(state);
  const isAboutToEnd = rollsBackAll(state);
  return membersAt(state, 'failed', 'rolled-back').filter((member) => {
    if (isAboutToEnd && member.stage === 'rolled-back') return false;
    if (lastingRollback(state, member) !== undefined) return false;
    const isLeftOpen = member.record.namesMigration === 'yes' && !isSpent(member.report);
    const isInTheWay = isLeftOpen && !isOpen(member);
    return back.length === 0 || back.includes(member) || isInTheWay;
  });
}

/** The member that sent the report; undefined if the report is outdated. */
export function lastReporter(
  state: ClusterState,
  { member: name, migrationId, seq }: MemberReport,
): Member | undefined {
  const member = memberNamed(state, name);
  return member?.report?.seq === seq && member.migrationId === migrationId ? member : undefined;
}

export function isPausedFor(state: ClusterState, action: HeldAction): boolean {
  return runHolds(state).some((hold) => holdsBack(holdKindOf(hold), action));
}

export function memberSubject(state: ClusterState, { spec }: Member): string {
  return replicaWorkflowId({ cluster: clusterNameOf(state), member: spec.member });
}

export function decisionAbout<Kind extends StandingKind>(
  state: ClusterState,
  member: Member,
  kind: Kind,
): Decision<Kind> | undefined {
  return standingOf(state.decisions, kind, memberSubject(state, member));
}

/**
 * A person's decision to roll back the member, once that rollback has ended. Only a resume that
 * names the decision undoes it.
 */
export function lastingRollback(state: ClusterState, member: Member): Decision | undefined {
  const isBack = member.stage === 'rolled-back' || member.report?.outcome === 'rolled-back';
  const isLeft = isBack && member.stage !== 'skipped' && !rollsBackAll(state);
  return isLeft ? decisionAbout(state, member, 'rolled-back') : undefined;
}

export function undoableRollbacks(state: ClusterState): string[] {
  return state.members.flatMap((one) => lastingRollback(state, one)?.id ?? []);
}

export function isFleetRollback({ kind, subject }: Decision): boolean {
  return kind === 'rolled-back' && subject.startsWith('fleet/');
}

/** Whether the fleet is rolling back, and this cluster's turn has not come yet. */
export function awaitsTurn(state: ClusterState): boolean {
  return state.fleet.needsSlot && !rollsBackAll(state) && state.decisions.some(isFleetRollback);
}
