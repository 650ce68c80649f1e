/**
 * The messages between clients and workflows, and between workflows. The names of updates, signals
 * and queries, and the fields of their messages, are data, because open runs and the previous
 * release's clients send them. The schemas of the HTTP API define the content of a status.
 */
import { defineQuery, defineSignal } from '@temporalio/workflow';

import type { Marked, ProofName } from '../activities/contract.ts';
import type { Hold, PlainHold } from '../core/decisions/decision.ts';
import type { Ledger } from '../core/decisions/ledger.ts';
import type { ReplicaName } from '../core/ids.ts';
import type { WithEffect } from '../core/migration/compaction.ts';
import type { Override, WithSiteTerms } from '../core/migration/overrides.ts';
import type { Signed } from '../core/signed-orders.ts';
import type { Account } from '../core/situation/answers.ts';
import type { ResumeForm } from '../core/situation/commands.ts';
import type { Resumed } from '../core/situation/situation.ts';
import type { InboxMessage } from '../schemas/checkpoint/checkpoint.ts';
import type { ClusterRollout, RolloutMember } from '../schemas/cluster-rollout.ts';
import type { MigrationGates } from '../schemas/gates.ts';
import type { MigrationStatus } from '../schemas/http/migration.ts';
import type { ReportTotals } from '../schemas/http/report.ts';
import type {
  ClusterStatus,
  FleetStatus,
  MemberReport,
  MemberStatus,
} from '../schemas/http/rollout.ts';
import type { MigrationInput } from '../schemas/migration.ts';
import type { RolloutPolicy } from '../schemas/rollout-policy.ts';

export type { MigrationStatus, Waiting } from '../schemas/http/migration.ts';
export type {
  ClusterStatus,
  FleetStatus,
  MemberReport,
  MemberStatus,
  RolloutWaiting,
} from '../schemas/http/rollout.ts';

export type MigrationOutcome = NonNullable<MigrationStatus['outcome']>;
export type ClusterStage = ClusterStatus['stage'];
export type RolloutOutcome = NonNullable<ClusterStatus['outcome']>;
export type Attention = NonNullable<ClusterStatus['attention']>;
export type MemberStage = MemberStatus['stage'];
export type MemberSize = NonNullable<MemberStatus['size']>;
export type FleetCounts = FleetStatus['counts'];
export type WaveStatus = FleetStatus['waves'][number];

export interface WithTotals {
  /** The totals of the run's report. Absent if the control store has no report. */
  readonly totals?: ReportTotals;
}

/* Requests. */

/** Sent with every update and order. The same id counts only once, across all runs. */
export interface Operation extends Signed {
  readonly operationId: string;
  readonly by: string;
  /** In a fleet's order, the person whose request the fleet passes on. */
  readonly onBehalfOf?: string;
  /** For the audit log. Some requests require it. */
  readonly reason?: string;
  /** When the workflow accepted the request. */
  readonly atMs?: number;
}

/** Who decided something, and why. */
export interface Reasoned {
  readonly by: string;
  readonly reason: string;
}

/**
 * Overrides these refusals from now on. The request retries nothing, so a resume usually follows.
 */
export interface Allowance {
  readonly allow: readonly Override[];
}

/** Which decisions a resume ends. By default, only its caller's own pauses of the run. */
export interface Lifting extends Pick<ResumeForm, 'lift'> {
  /** The caller lacks the role `approve`, and so may not undo a rollback. */
  readonly mayNotUndo?: true;
  /** The ids of the decisions to end, which the workflow chooses when the request arrives. */
  readonly ends?: readonly string[];
}

export interface Passing {
  /**
   * The ids of the rollout's holds that stood when the rollback was requested. These holds do not
   * delay the rollback.
   */
  readonly passes?: readonly string[];
}

/** Every start, order and report carries the records that both runs need (core/decisions/). */
export interface WithDecisions {
  readonly decisions?: Ledger;
}

export interface WithAccounts {
  readonly accounts?: readonly Account[];
}

/** The response to every update. The update's effect appears in the status. */
export interface Accepted extends WithAccounts {
  /** Whether the request is new. False if this operation id had been seen before. */
  readonly fresh: boolean;
  /** The workflow is paused, so the request has no effect until it is resumed. */
  readonly paused?: boolean;
  /**
   * The control store does not have the request yet, so the request is lost if the workflow is
   * lost.
   */
  readonly isDurable?: false;
  /**
   * If `isDurable` is false, the records that the store lacks. A client that has the store open
   * adds them.
   */
  readonly unstored?: Ledger;
  /**
   * The id of the run that accepted the request. The client adds either this field or `rolloutId`.
   */
  readonly migrationId?: string;
  readonly rolloutId?: string;
  /** A resume has started a workflow for the interrupted run, or for its interrupted parent. */
  readonly continued?: {
    /** Such as `kv/n1`, `cluster kv` or `fleet prod`. */
    readonly name: string;
    /** The pause or stop that the continued run still has. */
    readonly hold: PlainHold | null;
  };
  /** The client derives this from the `accounts` that the run had when the resume arrived. */
  readonly resumed?: Resumed;
}

/** Carries the signals that a workflow received if it is handed over before it has begun. */
export interface WithSignals {
  readonly inbox?: readonly InboxMessage[];
}

/**
 * Identifies the resume that started a workflow, so that a retry of that request does not lift a
 * pause.
 */
export interface Resuming extends WithSignals, WithDecisions {
  readonly resume?: Pick<Operation, 'operationId' | 'by'> & Pick<Lifting, 'lift'>;
}

export interface SentHold {
  /** The id of the run; for a member, that of its rollout. */
  readonly id: string;
  readonly hold: Hold;
}

/**
 * Delivers a pause or a stop that the control store has queued. Unlike an update, a signal waits
 * for a worker.
 */
export const keptHoldSignal = defineSignal<[SentHold]>('keptHold');

/**
 * Reports that the workflow of this member or cluster was terminated, so that the parent rollout
 * checks that part at once.
 */
export const partGoneSignal = defineSignal<[{ readonly part: string }]>('partGone');

/** Gives a running rollout the newly signed order of a repeated start. */
export const signedOrdersSignal = defineSignal<[Signed]>('signedOrders');

/* A replica's migration: `replica/<cluster>/<member>`. */

/**
 * The members of a group and their agents. A member's migration queries these agents before a
 * rollback.
 */
export interface GroupRoster {
  /** The members that an operator has given up (ROLL-9). Absent if there are none. */
  readonly givenUp?: readonly string[];
  readonly cluster: string;
  readonly members: readonly (Pick<RolloutMember, 'member' | 'host' | 'agentId' | 'raftId'> &
    Partial<Pick<RolloutMember, 'source'>>)[];
  readonly policy: Pick<RolloutPolicy, 'maxLagEntries' | 'smallGroup'>;
  /**
   * The highest number of voters that earlier checks saw, because a group without a leader may not
   * report its voters.
   */
  readonly voters?: number | undefined;
}

export interface MigrateReplicaRequest extends Signed, Marked, WithSiteTerms, Resuming {
  readonly input: MigrationInput;
  readonly inputDigest: string;
  readonly gates?: MigrationGates;
  /** Who has started this run from the machine's record. The input names the first requester. */
  readonly resumedBy?: string;
  /**
   * A rollback requested with the start. No step goes forward before the rollback has been decided.
   */
  readonly rollback?: Reasoned;
  /** The workflow id of the rollout that the migration belongs to. */
  readonly coordinator?: string;
  readonly roster?: GroupRoster;
  /**
   * The rollout may keep the node stopped until the next window, so no agent may start the node.
   */
  readonly holdsForWindow?: boolean;
  /** The rollout has gates to ask before a finalize, so only the rollout may order a finalize. */
  readonly hasFinalizeGate?: true;
  /**
   * Whether the rollout enables the rescue of the node (AVAIL-6). By default, the migration's
   * safeguards decide.
   */
  readonly rescues?: boolean;
  /** Whether there is a control store for the migration's notifications and audit lines. */
  readonly notifies?: boolean;
  /** Search attributes that the namespace has; others must not be set. */
  readonly searchAttributes?: readonly string[];
}

export interface MigrateReplicaResult extends WithTotals {
  readonly outcome: MigrationOutcome;
  readonly reason: string | null;
}

export const statusQuery = defineQuery<MigrationStatus>('status');

/**
 * Asks a migration to report to `coordinator` now and from now on. A migration other than the named
 * one reports only once, to `asker`, and stays under its operators' control. A null `coordinator`
 * means that no rollout coordinates the migration any more.
 */
export interface CoordinateRequest {
  readonly coordinator: string | null;
  readonly migrationId: string;
  readonly asker: string;
  /** A migration with this id and another input is a different one (OPS-17). */
  readonly inputDigest?: string;
}

export const coordinateSignal = defineSignal<[CoordinateRequest]>('coordinate');

/**
 * An order from a member's rollout. Each acts like the update of the same name, except `begin`,
 * which allows the member to be stopped now, and `decide`, which only carries the decisions.
 */
export type MemberOrder = Operation & {
  /** Other migrations of the replica ignore the order. */
  readonly migrationId?: string;
  readonly inputDigest?: string;
  /** Sent with a rollback, because the members may have changed since the start. */
  readonly roster?: GroupRoster;
} & OfCancel &
  WithDecisions &
  WithSiteTerms &
  // A step that has not begun by `notAfterMs` (Unix time; the end of the window) needs a new
  // permission.
  (
    | { readonly order: 'begin'; readonly notAfterMs?: number }
    | { readonly order: 'decide' | 'complete' }
    | ({ readonly order: 'allow' } & Allowance)
    | {
        readonly order: 'resume';
        /**
         * A failure from this time on is not retried. No operator has seen such a failure yet, and
         * a fleet gives the cluster's slot away.
         */
        readonly keepsFailuresFromMs?: number;
      }
    | {
        readonly order: 'approveCutover';
        readonly proof: ProofName;
        readonly notAfterMs?: number;
        /**
         * The rollout's check of the group is valid until this time. No machine's clock is compared
         * with this time.
         */
        readonly checkedUntilMs?: number;
      }
    | { readonly order: 'throttle'; readonly bytesPerSecond: number | null }
    | ({ readonly order: 'rollback'; readonly reason: string } & Passing)
    | { readonly order: 'abandon'; readonly reason: string }
  );

export const memberOrderSignal = defineSignal<[MemberOrder]>('memberOrder');

/* The lock of a Raft group: `group/<cluster>`. The messages call the lock a lease. */

export interface LeaseRequest {
  /**
   * A repeated request counts once. A newer request from the same holder replaces the older
   * request.
   */
  readonly requestId: string;
  /** Workflow id of the migration whose member is at risk while it holds the lock. */
  readonly holder: string;
  readonly migrationId: string;
  readonly replica: ReplicaName;
  readonly host: string;
  readonly agentId: string;
  /**
   * The lock is granted at once, beside any holder, because an operator takes responsibility for
   * the group, or because the member is down and must be brought back (AVAIL-2).
   */
  readonly standalone: boolean;
  /** The lock was already granted, perhaps by a run that was lost. */
  readonly isHeld?: boolean;
  /**
   * The migration no longer needs the lock, but its member keeps the lock until the member serves
   * again (AVAIL-1).
   */
  readonly isRejoining?: boolean;
  /**
   * The request need not wait for a rejoining member, because its own member does not vote, or
   * because its rollout checks every member.
   */
  readonly passesRejoining?: boolean;
}

export const acquireLeaseSignal = defineSignal<[LeaseRequest]>('acquireLease');
export const releaseLeaseSignal =
  defineSignal<[{ readonly holder: string; readonly requestId: string }]>('releaseLease');

/** The holder's member is no longer in the group, so it puts no voter at risk. */
export const holderLeftSignal = defineSignal<[{ readonly holder: string }]>('holderLeft');

/** The response to a requester: whether the lock is granted, or why not yet. */
export interface LeaseAnswer {
  readonly group: string;
  readonly requestId: string;
  readonly granted: boolean;
  /** The obstacle, if the lock is not granted. */
  readonly reason: string;
}

export const leaseAnswerSignal = defineSignal<[LeaseAnswer]>('leaseAnswer');

export interface LeaseStatus {
  readonly holders: readonly (LeaseRequest & { readonly sinceMs: number })[];
  readonly queue: readonly LeaseRequest[];
  /** Why the first request in the queue waits; null if the queue is empty. */
  readonly reason: string | null;
}

export const leaseStatusQuery = defineQuery<LeaseStatus>('leaseStatus');

export interface GroupLeaseRequest extends WithSignals {
  readonly group: string;
  /** An earlier run was terminated or has failed, so the holders of the lock are unknown. */
  readonly isUnsure?: boolean;
}

/* A cluster's rollout: `cluster/<name>`. */

export interface MigrateClusterRequest extends Signed, WithSiteTerms, Resuming {
  /** The whole rollout, or a reference into a fleet's pinned configuration. */
  readonly rollout:
    | { readonly kind: 'given'; readonly input: ClusterRollout }
    | {
        readonly kind: 'snapshot';
        readonly snapshot: string;
        readonly cluster: string;
        /** Overrides the id in the pinned configuration, which all runs of a schedule share. */
        readonly rolloutId?: string;
      };
  /**
   * The workflow id of the fleet that coordinates the cluster; null if the cluster was started
   * alone.
   */
  readonly coordinator: string | null;
  /** The fleet's rate limit. */
  readonly bytesPerSecond?: number | null;
  /** The fleet's deadline, after which no cutover happens. */
  readonly deadlineAtMs?: number | null;
  /**
   * The fleet has restarted the cluster without a slot, so the cluster only brings a stopped member
   * back.
   */
  readonly needsSlot?: boolean;
  readonly searchAttributes?: readonly string[];
}

export interface MigrateClusterResult extends WithTotals {
  readonly outcome: RolloutOutcome;
  readonly members: Readonly<Record<string, MemberStage>>;
  readonly reason: string | null;
}

export const clusterStatusQuery = defineQuery<ClusterStatus>('clusterStatus');

/**
 * The state that a program needs to steer a rollout. Unlike a status, this state never shows an
 * outdated wait.
 */
export interface ClusterStanding {
  /**
   * What the rollout waits for. Null while it acts, and until every request and order has taken
   * effect.
   */
  readonly waitsFor: NonNullable<ClusterStatus['waiting']>['kind'] | 'step-downs' | null;
  /** A rollback of all members has been decided. */
  readonly isRollingBack: boolean;
  /** A member soaks, and nobody has asked to finalize it. */
  readonly mayFinalize: boolean;
  /**
   * When the members last refused to be finalized. Absent if the finalize is retried automatically.
   */
  readonly refusedMs?: number;
  /** The members that have failed or were rolled back. */
  readonly undecided: readonly Pick<MemberStatus, 'member' | 'migrationId'>[];
  /** The undecided members that a resume will try again, as soon as they report their rollback. */
  readonly retried?: readonly string[];
}

export const clusterStandingQuery = defineQuery<ClusterStanding>('clusterStanding');

/**
 * An order may be in transit while an operator cancels a rollback. This field lets a migration
 * recognize an order that is older than the cancellation.
 */
interface OfCancel {
  /**
   * When an operator last cancelled the migration's rollback; 0 if never, and absent if not
   * reported.
   */
  readonly cancelledMs?: number;
}

export interface SentMemberReport
  extends MemberReport, OfCancel, Marked, WithAccounts, WithDecisions {
  readonly inputDigest?: string;
  /** The migration's rollback is a rescue, and does not count as a failure (AVAIL-6). */
  readonly isRescued?: true;
  /**
   * The migration has restarted its node automatically, after a failure that no operator has
   * answered.
   */
  readonly isRestarted?: true;
  /** Present from the stop of the node until a probe has passed. */
  readonly outage?: {
    /** Null if an earlier run has stopped the node. */
    readonly sinceMs: number | null;
    readonly isOverdue: boolean;
    readonly repeatsStart: boolean;
  };
  /** The migration is paused in the middle of a step, and so reports no wait. */
  readonly isPausedInStep?: true;
  /** The names of the storage host's alarms (DUAL-8). */
  readonly alarms?: readonly string[];
}

/** A report from a member's migration. Each report is complete, and the newest counts. */
export const memberReportSignal = defineSignal<[SentMemberReport]>('memberReport');

/** Asks a cluster to report to this fleet now and from now on. */
export const coordinateClusterSignal =
  defineSignal<[{ readonly coordinator: string }]>('coordinateCluster');

/**
 * A report may be in transit when a slot is given. This field lets a fleet recognize a report that
 * is older than the cluster's latest slot.
 */
interface OfSlot {
  /** When the fleet last gave the cluster a slot; 0 if never, and absent if not reported. */
  readonly slotMs?: number;
}

interface OfFleet extends Operation, OfSlot, WithSiteTerms, WithDecisions {
  /**
   * If another rollout of the cluster began while the order was in transit, that rollout ignores
   * the order.
   */
  readonly rolloutId?: string;
}

export type ClusterOrder = OfFleet &
  (
    | { readonly order: 'decide' | 'approve' }
    /** With `isOfWave`, the policy decided the finalize, so the finalize waits during a freeze. */
    | { readonly order: 'complete'; readonly isOfWave?: true }
    /** With `needsSlot`, the cluster brings its stopped member back, and then waits for a slot. */
    | { readonly order: 'resume'; readonly needsSlot?: true }
    /** Gives the cluster the slot that it waits for. */
    | { readonly order: 'next-step' }
    /** Ends the cluster's rollout, unless it has touched a member. */
    | { readonly order: 'give-up' }
    | { readonly order: 'throttle'; readonly bytesPerSecond: number | null }
    | { readonly order: 'rollback'; readonly reason: string }
    /** With `ifUnread`, only a rollout that has not read its pinned configuration obeys. */
    | { readonly order: 'abandon'; readonly reason: string; readonly ifUnread?: true }
  );

export const clusterOrderSignal = defineSignal<[ClusterOrder]>('clusterOrder');

/**
 * A fleet's answer to a report from a cluster that the fleet has skipped, or that belongs to an
 * earlier rollout of the fleet.
 */
export const unfollowedSignal = defineSignal<[{ readonly rolloutId: string }]>('unfollowed');

/* A fleet's rollout: `fleet/<name>`. */

export type ClusterReport = FleetStatus['clusters'][number];

export interface SentClusterReport
  extends ClusterReport, OfSlot, WithEffect, WithAccounts, WithDecisions {
  /** Only deleted members remain, so an operator can skip the cluster (ROLL-9). */
  readonly isDeleted?: true;
  /** The rollback with which the cluster's rollout has ended. */
  readonly rollback?: Reasoned;
  /** The cluster's rollout has ended because the cluster was blocked or deleted. */
  readonly hasGivenUp?: true;
  /**
   * The machines of the cluster's members. Sent only if the cluster waits for a slot, rolls back,
   * or has had its members changed.
   */
  readonly hosts?: readonly string[];
}

export const clusterReportSignal = defineSignal<[SentClusterReport]>('clusterReport');

export interface MigrateFleetRequest extends Signed, WithSiteTerms, Resuming {
  readonly fleet: string;
  readonly rolloutId: string;
  /** The digest of the pinned configuration (inventory and policy). */
  readonly snapshot: string;
  readonly policy: RolloutPolicy;
  readonly requestedBy: string;
  /** When a scheduled run was due. Its deadline counts from then. */
  readonly dueMs?: number | undefined;
  readonly searchAttributes?: readonly string[];
}

export interface MigrateFleetResult extends WithTotals {
  readonly outcome: RolloutOutcome;
  readonly counts: FleetCounts;
  readonly reason: string | null;
}

export const fleetStatusQuery = defineQuery<FleetStatus>('fleetStatus');

/* Schedules. */

/** The input of each run of a schedule. */
export interface ScheduledFleetRequest extends Signed, WithSignals {
  readonly schedule: string;
  readonly fleet: string;
  readonly snapshot: string;
  readonly policy: RolloutPolicy;
  /** What to do if a rollout of the fleet is still in progress, whoever started it. */
  readonly overlap: 'skip' | 'buffer-one';
  readonly searchAttributes?: readonly string[];
}

export type ScheduledFleetResult = {
  /** When the schedule was paused during this run. The next run reads this field. */
  readonly stoppedAtMs?: number;
} & (
  | (MigrateFleetResult & { readonly rolloutId: string; readonly busyUntilMs?: number })
  /**
   * The run was skipped, because another rollout was in progress, the run was too late, or its
   * schedule was paused or deleted.
   */
  | {
      readonly outcome: 'skipped';
      readonly rolloutId: string;
      readonly reason: string;
      /** When the last run that did something ended. The next run reads this field. */
      readonly busyUntilMs?: number;
    }
);

export interface WatchScheduleRequest {
  readonly schedule: string;
}

export const lateRunSignal = defineSignal('lateRun');

/** What has become of a run. A `dropped` run had not begun when its schedule was paused. */
export interface RunNews {
  readonly rolloutId: string;
  readonly state: 'waiting' | 'began' | 'missed' | 'skipped' | 'dropped';
  readonly atMs: number;
  /** Why the run did not begin. Absent before 0.16.0. */
  readonly reason?: string;
  /** The id of the run's rollout, if another rollout had already taken `rolloutId`. */
  readonly beganAs?: string;
}

/** A scheduled run sends this signal to the schedule's watcher. */
export const runNewsSignal = defineSignal<[RunNews]>('runNews');

export interface ScheduleStop {
  readonly how: 'paused' | 'deleted';
  readonly atMs: number;
}

/** A client sends this signal to the runs that exist when it pauses or deletes their schedule. */
export const scheduleStoppedSignal = defineSignal<[ScheduleStop]>('scheduleStopped');
