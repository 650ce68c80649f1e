/**
 * What workflows are told, and what they answer: by clients, and by each other. Names of updates,
 * signals and queries, and the fields of their messages, are data: runs of earlier releases send
 * them. What a status holds is defined by the schemas of the HTTP API.
 */
import { defineQuery, defineSignal } from '@temporalio/workflow';

import type { ProofName } from '../activities/contract.ts';
import type { ReplicaName } from '../core/ids.ts';
import type { ClusterRollout } from '../schemas/cluster-rollout.ts';
import type { MigrationStatus } from '../schemas/http/migration.ts';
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
export type MemberStage = MemberStatus['stage'];
export type MemberSize = NonNullable<MemberStatus['size']>;
export type FleetCounts = FleetStatus['counts'];
export type WaveStatus = FleetStatus['waves'][number];

/* Requests. */

/** With every update and order: the same id counts once, in every run. */
export interface Operation {
  readonly operationId: string;
  readonly by: string;
}

/** Who decided something, and why. */
export interface Decision {
  readonly by: string;
  readonly reason: string;
}

/** Answer of every update. What it leads to is in the status. */
export interface Accepted {
  /** False when this operation id had been seen before. */
  readonly fresh: boolean;
  /** It stands paused: nothing of what was requested moves before it is resumed. */
  readonly paused?: boolean;
}

/* A replica's migration: `replica/<cluster>/<member>`. */

export interface MigrateReplicaRequest {
  readonly input: MigrationInput;
  readonly inputDigest: string;
  /** Requested with the start: nothing goes forward before it has been decided. */
  readonly rollback?: Decision;
  /** Workflow id of the rollout that it belongs to. */
  readonly coordinator?: string;
  /** Search attributes that the namespace has; others must not be set. */
  readonly searchAttributes?: readonly string[];
}

export interface MigrateReplicaResult {
  readonly outcome: MigrationOutcome;
  readonly reason: string | null;
}

export const statusQuery = defineQuery<MigrationStatus>('status');

/**
 * Report to this workflow, now and from now on. Another migration than this one reports once, to
 * `asker`, and stays its operators'. Null: nobody coordinates it any more.
 */
export interface CoordinateRequest {
  readonly coordinator: string | null;
  readonly migrationId: string;
  readonly asker: string;
}

export const coordinateSignal = defineSignal<[CoordinateRequest]>('coordinate');

/** Of a member's rollout; each like the update of its name, but `begin`: it may be stopped now. */
export type MemberOrder = Operation & {
  /** Another migration of the replica is not meant; absent from earlier releases. */
  readonly migrationId?: string;
} & OfCancel &
  // What has not begun at `notAfterMs` (Unix time; the end of the window) is to be asked for anew.
  (
    | { readonly order: 'begin'; readonly notAfterMs?: number }
    | { readonly order: 'pause' | 'resume' | 'complete' }
    | {
        readonly order: 'approveCutover';
        readonly proof: ProofName;
        readonly notAfterMs?: number;
        /** Until then its check of the group counts. No machine's clock is compared with it. */
        readonly checkedUntilMs?: number;
      }
    | { readonly order: 'throttle'; readonly bytesPerSecond: number | null }
    | { readonly order: 'rollback' | 'abandon'; readonly reason: string }
  );

export const memberOrderSignal = defineSignal<[MemberOrder]>('memberOrder');

/* The lock of a Raft group: `group/<cluster>`. On the wire it is called a lease. */

export interface LeaseRequest {
  /** The same request is counted once; a newer one of the same holder takes its place. */
  readonly requestId: string;
  /** Workflow id of the migration whose member is at risk while it holds the lock. */
  readonly holder: string;
  readonly migrationId: string;
  readonly replica: ReplicaName;
  readonly host: string;
  readonly agentId: string;
  /** An operator answers for the group: granted at once, beside whoever holds it. */
  readonly standalone: boolean;
  /** It was granted, perhaps by a run that was lost. */
  readonly isHeld?: boolean;
}

export const acquireLeaseSignal = defineSignal<[LeaseRequest]>('acquireLease');
export const releaseLeaseSignal =
  defineSignal<[{ readonly holder: string; readonly requestId: string }]>('releaseLease');

/** To whoever requested it: it is granted, or why it is not yet. */
export interface LeaseAnswer {
  readonly group: string;
  readonly requestId: string;
  readonly granted: boolean;
  /** What keeps it, if it is not granted. */
  readonly reason: string;
}

export const leaseAnswerSignal = defineSignal<[LeaseAnswer]>('leaseAnswer');

export interface LeaseStatus {
  readonly holders: readonly (LeaseRequest & { readonly sinceMs: number })[];
  readonly queue: readonly LeaseRequest[];
  /** Why the first of the queue waits; null where none does. */
  readonly reason: string | null;
}

export const leaseStatusQuery = defineQuery<LeaseStatus>('leaseStatus');

export interface GroupLeaseRequest {
  readonly group: string;
  /** An earlier run was terminated, or failed: who holds the lock is not known. */
  readonly isUnsure?: boolean;
}

/* A cluster's rollout: `cluster/<name>`. */

export interface MigrateClusterRequest {
  /** Whole, or to be read from a fleet's snapshot. */
  readonly rollout:
    | { readonly kind: 'given'; readonly input: ClusterRollout }
    | {
        readonly kind: 'snapshot';
        readonly snapshot: string;
        readonly cluster: string;
        /** Another than the snapshot's: runs of a schedule share one snapshot. */
        readonly rolloutId?: string;
      };
  /** Workflow id of the fleet that coordinates it; null for one that was started alone. */
  readonly coordinator: string | null;
  /** Requested with the start: a fleet's pause and rate limit. */
  readonly paused?: boolean;
  readonly bytesPerSecond?: number | null;
  /** Of the fleet: what has not been cut over by then is not any more. */
  readonly deadlineAtMs?: number | null;
  readonly searchAttributes?: readonly string[];
}

export interface MigrateClusterResult {
  readonly outcome: RolloutOutcome;
  readonly members: Readonly<Record<string, MemberStage>>;
  readonly reason: string | null;
}

export const clusterStatusQuery = defineQuery<ClusterStatus>('clusterStatus');

/** Orders and reports cross: by this a migration knows an order that is older than its cancel. */
interface OfCancel {
  /** When an operator last cancelled the migration's rollback; 0: never. Absent: not told. */
  readonly cancelledMs?: number;
}

export interface SentMemberReport extends MemberReport, OfCancel {}

/** Of a member's migration: each report is whole, and the newest counts. */
export const memberReportSignal = defineSignal<[SentMemberReport]>('memberReport');

/** Report to this fleet, now and from now on. */
export const coordinateClusterSignal =
  defineSignal<[{ readonly coordinator: string }]>('coordinateCluster');

/** Orders and reports cross: by this a fleet knows a report that is older than its last slot. */
interface OfSlot {
  /** When the fleet last gave the cluster a slot; 0: never. Absent: not told. */
  readonly slotMs?: number;
}

interface OfFleet extends Operation, OfSlot {
  /** Another rollout of the cluster, begun while the order was on its way, passes it over. */
  readonly rolloutId?: string;
}

export type ClusterOrder = OfFleet &
  (
    | { readonly order: 'pause' | 'resume' | 'approve' | 'complete' }
    /** It has a slot for its second step. */
    | { readonly order: 'next-step' }
    | { readonly order: 'throttle'; readonly bytesPerSecond: number | null }
    | { readonly order: 'rollback' | 'abandon'; readonly reason: string }
  );

export const clusterOrderSignal = defineSignal<[ClusterOrder]>('clusterOrder');

/* A fleet's rollout: `fleet/<name>`. */

export type ClusterReport = FleetStatus['clusters'][number];

export interface SentClusterReport extends ClusterReport, OfSlot {
  /** Of its members; only where it waits for a slot. */
  readonly hosts?: readonly string[];
}

export const clusterReportSignal = defineSignal<[SentClusterReport]>('clusterReport');

export interface MigrateFleetRequest {
  readonly fleet: string;
  readonly rolloutId: string;
  /** Digest of the immutable snapshot of inventory and policy. */
  readonly snapshot: string;
  readonly policy: RolloutPolicy;
  readonly requestedBy: string;
  readonly searchAttributes?: readonly string[];
}

export interface MigrateFleetResult {
  readonly outcome: RolloutOutcome;
  readonly counts: FleetCounts;
  readonly reason: string | null;
}

export const fleetStatusQuery = defineQuery<FleetStatus>('fleetStatus');

/* Schedules. */

/** What each run of a schedule is given. */
export interface ScheduledFleetRequest {
  readonly schedule: string;
  readonly fleet: string;
  readonly snapshot: string;
  readonly policy: RolloutPolicy;
  /** When the fleet is still rolled out, whoever started that. */
  readonly overlap: 'skip' | 'buffer-one';
  readonly searchAttributes?: readonly string[];
  /** What a run that waits hands to the next: the id that follows from its scheduled time. */
  readonly rolloutId?: string;
}

export type ScheduledFleetResult =
  | (MigrateFleetResult & { readonly rolloutId: string })
  /** Left out, because another rollout of the fleet was under way. */
  | { readonly outcome: 'skipped'; readonly rolloutId: string; readonly reason: string };

export interface WatchScheduleRequest {
  readonly schedule: string;
  /** Missed runs that have been reported. */
  readonly told?: number;
}
