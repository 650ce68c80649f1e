/**
 * The state of a migration: its machine's record as last read, and the requests. The state is plain
 * JSON, and checkpoint.ts says which parts outlive the workflow. The class only provides initial
 * values.
 */
import type {
  BindingView,
  Finding,
  FoundRescue,
  Marked,
  ProofName,
} from '../../activities/contract.ts';
import type { Ledger } from '../../core/decisions/ledger.ts';
import { replicaWorkflowId } from '../../core/ids.ts';
import type { Loss } from '../../core/migration/losses.ts';
import { safeguardsOf } from '../../core/migration/safeguards.ts';
import { lastSighting } from '../../core/migration/sighting.ts';
import type { TightSpace } from '../../core/migration/space-budget.ts';
import type { Sighting } from '../../core/migration/step-facts.ts';
import {
  forwardStart,
  isInTransition,
  rollbackStart,
  type MigrationMode,
  type Phase,
  type Position,
} from '../../core/phases.ts';
import type { StopVerdict } from '../../core/raft/stop-verdict.ts';
import type { SignedOrders } from '../../core/signed-orders.ts';
import type { InboxMessage } from '../../schemas/checkpoint/checkpoint.ts';
import type { KeptProgress } from '../../schemas/checkpoint/kept-run.ts';
import type { MigrationGates } from '../../schemas/gates.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type {
  GroupRoster,
  MigrateReplicaRequest,
  MigrationOutcome,
  MigrationStatus,
  Reasoned,
  Waiting,
} from '../messages.ts';
import type { LogState } from '../shared/audit-log.ts';
import { Gates } from '../shared/gate-rules.ts';
import { Freezes } from '../shared/hold-check.ts';
import type { Notified } from '../shared/notices.ts';
import type { Told } from '../shared/problems.ts';
import type { Storing } from '../shared/stored-run.ts';
import { foundRecord, type Ownership } from './ownership.ts';
import { Controls } from './parts/controls.ts';
import { decide, Decided } from './parts/decided.ts';
import { Steps } from './parts/steps.ts';
import { Trouble, type Problem } from './parts/trouble.ts';

/** A time that never comes. Unlike Infinity, it survives JSON. */
export const never = Number.MAX_SAFE_INTEGER;

export class ReplicaState {
  /** The migration's workflow id. */
  readonly subject: string;
  readonly input: MigrationInput;
  readonly inputDigest: string;
  /** Search attributes that the namespace has; others must not be set. */
  readonly searchAttributes: readonly string[];
  /** Whether the installation has a control store. Without one, nothing is audited or notified. */
  readonly hasStore: boolean;
  /**
   * Whether the migration writes each request and decision to the audit log. For a member, the
   * rollout writes them instead.
   */
  readonly isAudited: boolean;
  /** When the migration first began. */
  startedMs: number;
  stage: MigrationStatus['stage'] = 'preflight';
  outcome: MigrationOutcome | null = null;
  /** The reason for the migration's outcome, or why its run failed. */
  reason: string | null = null;
  /** The wait that the status shows. */
  waiting: Waiting | null = null;
  news = 0;

  // The machine.
  readonly machine = new MachineState();
  /** The record, once this migration owns the replica. */
  view: BindingView | null = null;
  /** The journal line of the last step that the workflow saw. */
  lastSeen: Marked['lastSeen'];
  /** The machine was reverted to before `lastSeen`, and is not owned again yet (reversion.ts). */
  reversion?: Reversion;
  /** The storage host's last known alarms. Absent unless the migration is live. */
  alarms?: readonly string[];
  /** The last check of free space, while the disk is nearly full (space-watch.ts). */
  space?: WatchedSpace;
  readonly node: NodeState = {};
  readonly rescue: RescueState;
  soak = new SoakState();
  readonly locks = new LockState();
  readonly rollout: RolloutLink;

  // Only the files in parts/ change this group of fields.
  readonly controls: Readonly<Controls>;
  readonly decided: Readonly<Decided> = new Decided();
  readonly trouble: Readonly<Trouble> = new Trouble();
  readonly steps: Readonly<Steps> = new Steps();

  // The control store, as in a rollout.
  readonly storing: Storing = { stage: 'reading', version: 0 };
  /**
   * The progress from an earlier workflow's checkpoint, kept until this workflow owns the replica.
   */
  earlier?: KeptProgress;
  /** Only decisions.ts changes the ledger. */
  decisions: Ledger = [];
  readonly freezes = new Freezes();
  gateNames?: MigrationGates;
  readonly gates = new Gates();
  /** The pending audit lines, and whether the store answers. */
  readonly log: LogState<never> = { lines: [], problem: null };
  /** The notifications that have been sent. */
  readonly notices: { readonly events: Notified; readonly problem: Told } = {
    events: {},
    problem: { members: [], remedy: '', atMs: 0 },
  };
  operationIds: readonly string[];
  inbox: readonly InboxMessage[];
  /** The signed orders to pass on to the machine (shared/signed-orders.ts). */
  signed?: SignedOrders;

  /** @param nowMs the start of the run. Report numbers begin there, above those of earlier runs */
  constructor(request: MigrateReplicaRequest, nowMs: number) {
    const { input, inputDigest, coordinator = null, rollback = null, resume, roster } = request;
    this.subject = replicaWorkflowId(input.replica);
    this.input = input;
    this.inputDigest = inputDigest;
    this.searchAttributes = request.searchAttributes ?? [];
    this.hasStore = request.notifies === true;
    this.isAudited = this.hasStore && coordinator === null;
    this.inbox = request.inbox ?? [];
    this.startedMs = nowMs;
    this.machine.agentId = input.agentId;
    this.lastSeen = request.lastSeen;
    if (request.gates !== undefined) this.gateNames = request.gates;
    if (roster !== undefined) this.node.roster = roster;
    const { rescue } = safeguardsOf(request.site ?? {});
    const { rescues: isDefault = rescue, holdsForWindow = false } = request;
    this.rescue = { isDefault, holdsForWindow, isRescued: false };
    this.rollout = new RolloutLink(coordinator, nowMs);
    if (request.hasFinalizeGate) this.rollout.hasFinalizeGate = true;
    this.controls = new Controls(request);
    decide(this, 'rollback', rollback);
    this.operationIds = resume === undefined ? [] : [resume.operationId];
  }
}

/** Whether the agent may start the stopped node by itself, and whether it has done so (AVAIL-6). */
export interface RescueState {
  /**
   * The node is rescued even if the policy has no rescue setting, unless the agent has declined.
   */
  isDefault: boolean;
  /** See {@link MigrateReplicaRequest}. */
  readonly holdsForWindow: boolean;
  /** The migration's rollback is a rescue. */
  isRescued: boolean;
  /** The last rescue that this workflow has found when it took its replica back. */
  found?: FoundRescue;
}

export class MachineState {
  /** The id of the machine's agent; null if none has answered yet. */
  agentId: string | null = null;
  /** The computer that the agent runs on; absent until an agent has answered. */
  computer?: string;
  /** The agent is or may be older than the previous release (earlier-agent.ts). */
  outdated?: { readonly sinceMs: number; readonly readMs: number };
  /** Another computer has answered for the machine (second-agent.ts). */
  doubt?: {
    /** The wait to show. Null until the first roll call has ended. */
    readonly waiting: Problem | null;
    /** When the next roll call is due, and the delay since the previous roll call. */
    readonly atMs: number;
    readonly afterMs: number;
    /** The computers that have answered for the machine at the same time as another computer. */
    readonly clones: readonly string[];
  };
  /**
   * The component that does not respond. It is retried at `retryAtMs` or, if null, once the agent
   * is back.
   */
  away: { readonly what: 'agent' | 'storage host'; readonly retryAtMs: number | null } | null =
    null;
  ownership: Ownership = { is: 'unread', isContested: false };
  /** The lease that a rescue has ended, according to the answer to a keep-alive. */
  lostLease?: number;
  isChecked = false;
  /** When the preflight ended. */
  checkedMs?: number;
  /** The migration's mode, from the preflight or the record. */
  mode: MigrationMode = 'stopped';
  plannedStopSeconds?: number | undefined;
  /** This workflow has begun the migration, and has requested no step since. */
  isUntouched?: true;
  /** Number of the newest step. */
  step = 0;
}

/** What the migration knows of its node and of the node's group (stop-rules.ts). */
export interface NodeState {
  roster?: GroupRoster;
  /**
   * An operator takes responsibility for the group, because the migration runs without Temporal.
   */
  isVouchedFor?: true;
  hasAdapter?: boolean;
  /** The most voters that the group was seen to have. */
  voters?: number;
  /** When the node was last asked. */
  readMs?: number;
  /** The node was found sealed, and has not served since. */
  seal?: {
    readonly reason: string;
    readonly sinceMs: number;
    /** Whether the node was still sealed when it was last asked. */
    readonly isCurrent?: boolean;
  };
  verdict?: StopVerdict & { readonly atMs: number };
}

interface Reversion {
  readonly reason: string;
  /** Why the last attempt to continue has failed. */
  readonly obstacle: string | null;
  /** The rollback that had been decided before. */
  readonly rollback: Reasoned | null;
  /** An operator has chosen to continue. */
  readonly isAllowed: boolean;
}

/** The replica runs on the target, and its source is kept. */
export class SoakState {
  startedMs: number | null = null;
  probedMs: number | null = null;
  validatedMs: number | null = null;
  /** The number of consecutive failed probes. */
  failures = 0;
  /** The problem that the last probe or comparison found; null if none. */
  problem: string | null = null;
  /**
   * Set if the last probe found that the node's store setting was reverted. This does not fail the
   * probe (SITE-7).
   */
  setting?: Finding | undefined;
  /** The last probe's sighting of a node that could not be seen after its start (SITE-18). */
  seen?: Sighting | undefined;
  /**
   * Set if the machine last reported a full target or a slow mirror. Only the status uses this
   * finding.
   */
  writes?: Finding | undefined;
  /** `unhealthy-node` was allowed, and no finalize has been refused since. */
  mayBeUnhealthy?: boolean;
  /** No agent took the last probe. */
  isUnanswered?: true;
  /** The time until which soak-time.ts has counted. */
  watchedMs?: number;
  /** The time without probes, which extends the soak. */
  unwatchedMs?: number;
  /** The soak stands still until a probe is answered. */
  isUnwatched?: true;
  /** An earlier workflow began the soak, and the time that it counted is unknown. */
  isCountedAnew?: true;
  /** The soak's whole time has been counted. */
  isOver?: true;
}

interface WatchedSpace extends TightSpace {
  readonly checkedMs: number;
  /** The last trim that failed, with the count of resumes at that time. */
  failedTrim?: { readonly reason: string; readonly resumes: number };
}

/** The locks of Raft groups, which ensure that only one voter of a group is at risk at a time. */
export class LockState {
  /** Groups in the replica's process; null if unknown. */
  groups: readonly string[] | null = null;
  /** The last known `groups`. Their freezes apply even while no lock is held. */
  known?: readonly string[];
  held: readonly GroupLock[] = [];
  /** The locks of an earlier run, which was terminated before it released them. */
  stale: readonly Pick<GroupLock, 'group' | 'requestId'>[] = [];
  /** Counts the requests for locks, and is part of each request's id. */
  requests = 0;
}

export interface GroupLock {
  readonly group: string;
  readonly requestId: string;
  readonly requestedMs: number;
  /** The lock is for a node that does not vote, and may have been granted beside others. */
  readonly isForAbsent?: true;
  readonly isGranted: boolean;
  /** Why the lock is not granted yet; null if there is no response so far. */
  readonly reason: string | null;
}

/** The rollout that the migration reports to. */
export class RolloutLink {
  /** The rollout's workflow id; null if there is none, or it has released this migration. */
  coordinator: string | null;
  /**
   * Whether a rollout began the migration. Such a migration never stops its member without the
   * rollout's permission.
   */
  readonly isMember: boolean;
  /** See {@link MigrateReplicaRequest}. */
  declare hasFinalizeGate?: true;
  /** The rollout's workflow was not running when the last report was sent. */
  isGone = false;
  /** Counts the rollout's requests for a report. */
  asked = 0;
  /** Another rollout, which gets one report. */
  asker: string | null = null;
  /** The number of the newest report, which is higher than the numbers of every earlier run. */
  reports: number;
  /** The time until which the rollout allows the replica to be stopped. */
  mayStopUntilMs = 0;
  /**
   * When an operator last cancelled a rollback; absent if that has not happened in this chain of
   * runs.
   */
  cancelledMs?: number;

  constructor(coordinator: string | null, nowMs: number) {
    this.coordinator = coordinator;
    this.isMember = coordinator !== null;
    this.reports = nowMs;
  }
}

/**
 * The migration's position according to a record. A record without an open migration has the phase
 * `ended`.
 */
export function positionOf({ phase, direction, mode = 'stopped' }: BindingView): Position {
  return { phase: phase ?? 'ended', direction, mode };
}

export function phaseOf({ view }: ReplicaState): Phase | null {
  return view?.phase ?? null;
}

/** Whether the replica is soaking, including during a comparison of both instances in the soak. */
export function isSoaking(state: ReplicaState): boolean {
  const phase = phaseOf(state);
  return phase === 'soak' || phase === 'soak-validate';
}

/** Whether a finalize must be requested of the rollout, which asks its gates first (ROLL-10). */
export function isFinalizeGated({ rollout }: ReplicaState): boolean {
  return rollout.hasFinalizeGate === true && rollout.coordinator !== null;
}

export function canRollBack({ view }: ReplicaState): boolean {
  return view !== null && rollbackStart(positionOf(view)) !== null;
}

/**
 * Whether a rollback is possible before the migration owns its replica, for example while it waits
 * to begin.
 */
export function canRollBackUnowned({ view, stage, machine, input }: ReplicaState): boolean {
  if (view !== null || stage !== 'preflight') return false;
  const found = foundRecord(machine);
  return found?.migrationId !== input.migrationId || rollbackStart(positionOf(found)) !== null;
}

/** Whether a rollback can be cancelled. */
export function canGoForward({ view, input }: ReplicaState): boolean {
  if (view === null) return false;
  const isOnTarget = view.inPlace?.isOnTarget ?? view.primary.log === input.target.log;
  return forwardStart(positionOf(view), isOnTarget) !== null;
}

/** Whether a requested rollback is refused or waits for the group, with nothing recorded yet. */
export function isRollbackHeld(state: ReplicaState): boolean {
  const isHeld = state.trouble.problem !== null || state.waiting?.kind === 'lease';
  return isHeld && state.decided.rollback !== null && canRollBack(state);
}

export function modeOf({ view, machine }: ReplicaState): MigrationMode {
  return view?.mode ?? machine.mode;
}

/** The problem that keeps the soak from succeeding; null if there is none. */
export function soakProblemOf({ soak, node }: ReplicaState): string | null {
  const reverted = soak.setting?.ok === false ? soak.setting.measured : null;
  return soak.problem ?? node.seal?.reason ?? reverted;
}

/** How much the agent has seen of the node since its last start; undefined if it has not looked. */
export function sightingOf(state: ReplicaState): Sighting | undefined {
  const ofProbe = lastSighting(state.steps.results) ?? state.view?.seen;
  return isSoaking(state) ? (state.soak.seen ?? ofProbe) : ofProbe;
}

export function rollbackReasonOf({ steps, decided }: ReplicaState): string | null {
  const { recordedReason } = steps;
  const { rollback } = decided;
  return recordedReason ?? rollback?.reason ?? null;
}

/** The losses that an operator may accept now. */
export function offeredLosses({ trouble }: ReplicaState): readonly Loss[] {
  const { problem, choices } = trouble;
  return problem === null ? [] : choices;
}

/** The change of direction that was requested and is still possible. */
export function requestedDirection(state: ReplicaState): 'forward' | 'rollback' | null {
  if (state.decided.forward !== null && canGoForward(state)) return 'forward';
  return state.decided.rollback !== null && canRollBack(state) ? 'rollback' : null;
}

/** Whether the member is at risk, so that its Raft group must not lose another voter now. */
export function isAtRisk(state: ReplicaState): boolean {
  return isInTransition(phaseOf(state)) || requestedDirection(state) !== null;
}

export function isPresentProof({ view }: ReplicaState, given: ProofName): boolean {
  const present = view?.proof;
  return present?.digest === given.digest && present.generation === given.generation;
}

export function isApproved(state: ReplicaState, nowMs: number): boolean {
  const { approval } = state.decided;
  if (approval === null || !isPresentProof(state, approval)) return false;
  return nowMs < Math.min(approval.untilMs, approval.checkedUntilMs ?? never);
}

/**
 * Whether a finalize with `unhealthy-node` was requested. The override is for an operator's
 * finalize, and never for that of a policy (OPS-10).
 */
export function skipsHealthCheck({ soak, decided }: ReplicaState): boolean {
  const { complete } = decided;
  return soak.mayBeUnhealthy === true && complete !== null;
}
