/** The activities of the control store, and their messages. */
import type { RunEnding } from '../../control/reports/write-report.ts';
import type { FleetCluster, FleetPage } from '../../control/rollouts/fleet-page.ts';
import type { ClusterResult } from '../../control/rollouts/rollout-table.ts';
import type { KeptVersion } from '../../control/runs/kept-run-table.ts';
import type { OpenRollouts } from '../../control/runs/open-rollouts.ts';
import type { PlacedReplica, Recalled, RecallRequest } from '../../control/runs/recall-run.ts';
import type { ScheduleObstacle } from '../../control/runs/schedule-obstacle.ts';
import type { KeepAnswer, KeepRequest } from '../../control/runs/stored-decisions.ts';
import type { Ledger } from '../../core/decisions/ledger.ts';
import type { GateAnswer, GateNames, GateRequest, GateSubject } from '../../core/gates/gates.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { ReportTotals } from '../../schemas/http/report.ts';
import type { MaintenanceWindow } from '../../schemas/rollout-policy.ts';
import type { Finding } from './migration.ts';

export type { ClusterResult, FleetCluster, FleetPage };
export type { KeepAnswer, KeepRequest, OpenRollouts, PlacedReplica, Recalled, RecallRequest };

/** A line of the audit log, written before the change that it describes (I18). */
export interface AuditEntry {
  /** An id is written only once. */
  readonly id: string;
  readonly by: string;
  readonly action: string;
  /** `fleet/<name>`, `cluster/<name>`, `replica/<cluster>/<member>`. */
  readonly subject: string;
  readonly reason: string;
  readonly digests: readonly string[];
  /** Set only on a run's last line. The store builds the run's report from the ending (OPS-27). */
  readonly ending?: RunEnding;
}

export interface Notice {
  /**
   * The store keeps one notification for each id. The default is derived from the activity's id.
   */
  readonly id?: string;
  readonly kind: 'waiting' | 'failed' | 'overdue' | 'ended';
  readonly subject: string;
  readonly text: string;
}

export type WindowAnswer =
  | { readonly open: true; readonly closesInMs: number | null }
  | { readonly open: false; readonly opensInMs: number | null };

/** A workflow's status, read from the server itself rather than from visibility. */
export interface RunAnswer {
  readonly workflowId: string;
  readonly state: 'running' | 'closed' | 'absent';
  /** The id of a cluster or fleet rollout, from its memo or else from the store. */
  readonly rolloutId: string | null;
  /** Whether the workflow is gone, and had a slot in its fleet. */
  readonly wasMoving?: boolean;
  /** The rollout has ended after this rollback, which its fleet had not ordered. */
  readonly rollback?: { readonly by: string; readonly reason: string };
}

export interface DescribeRunsRequest {
  readonly workflowIds: readonly string[];
  /** The fleet's rollout that asks about its clusters. A run with another input gets another id. */
  readonly of?: {
    readonly coordinator: string;
    readonly rolloutId: string;
    readonly snapshot: string;
  };
}

export interface ScheduleAnswer {
  readonly exists: boolean;
  /** The total number of runs that did not start within the catch-up window. */
  readonly missed: number;
  readonly nextAtMs: number | null;
  /** The workflow ids of the recent runs that an operator has triggered. */
  readonly triggered?: readonly string[];
  /** When each run in `triggered` was triggered. */
  readonly triggeredAtMs?: Readonly<Record<string, number>>;
  readonly paused?: boolean;
  readonly createdMs?: number;
  /**
   * For a `run`: its rollout id or, if its fleet has used that id, the id of the next free second.
   */
  readonly freeRolloutId?: string;
  /** For a `run` with its `snapshot`: why the run must not begin. */
  readonly obstacle?: ScheduleObstacle;
}

export interface GateCheck {
  readonly names: GateNames | undefined;
  /** Null to check only that the gates are defined. */
  readonly subject: Omit<GateSubject, 'moment'> | null;
}

/**
 * The activities that ask gates. They run beside the store's activities, where the control plane's
 * configuration is known.
 */
export interface GateActivities {
  askGate(request: GateRequest): Promise<GateAnswer>;
  checkGates(request: GateCheck): Promise<Finding[]>;
}

/** Activities on the store's task queue, which run on the machine that has the control store. */
export interface StoreActivities {
  /** Reads a page of the pinned configuration with this digest. */
  readFleetPage(request: {
    readonly snapshot: string;
    readonly from: number;
    readonly limit: number;
  }): Promise<FleetPage>;
  readClusterRollout(request: {
    readonly snapshot: string;
    readonly cluster: string;
  }): Promise<ClusterRollout>;
  /** The proof that the cluster is part of the pinned configuration, for a signed fleet. */
  readMembership(request: { readonly snapshot: string; readonly cluster: string }): Promise<string>;
  /** @returns the totals of the report, if the line ends its run */
  audit(entry: AuditEntry): Promise<ReportTotals | undefined>;
  /** Whether an earlier run of a cluster's rollout has requested a migration or a transfer. */
  wasTouched(request: {
    readonly subject: string;
    readonly rolloutId: string;
    /** The id of this run's `start` line. */
    readonly startId: string;
  }): Promise<boolean>;
  notify(notice: Notice): Promise<void>;
  windowAt(request: {
    readonly windows: readonly MaintenanceWindow[];
    readonly atMs: number;
  }): Promise<WindowAnswer>;
  /**
   * Durably records, once, that a fleet rollout has begun, and returns `fresh` the first time. A
   * run that follows a terminated run thus knows that clusters may be in progress.
   * @throws `rollout.conflict` when the id was used with another pinned configuration
   */
  openRollout(request: {
    readonly fleet: string;
    readonly rolloutId: string;
    readonly snapshot: string;
    /** Recorded as the rollout's start time, instead of the present time. */
    readonly dueMs?: number | undefined;
  }): Promise<{ readonly fresh: boolean; readonly startedMs: number }>;
  /**
   * Stores a cluster's result. Durable when it returns; a later result of the same cluster and
   * rollout replaces it.
   */
  recordResult(
    request: ClusterResult & { readonly fleet: string; readonly rolloutId: string },
  ): Promise<void>;
  /** Returns the results that this rollout has recorded for any of `clusters`. */
  endedClusters(request: {
    readonly fleet: string;
    readonly rolloutId: string;
    readonly clusters: readonly string[];
  }): Promise<ClusterResult[]>;
  /**
   * Reports whether a schedule exists, and its missed, next and triggered runs. `schedule` is the
   * schedule's id on the server.
   */
  describeSchedule(request: {
    readonly schedule: string;
    readonly run?: {
      readonly fleet: string;
      readonly rolloutId: string;
      readonly snapshot?: string;
    };
  }): Promise<ScheduleAnswer>;
  describeRuns(request: DescribeRunsRequest): Promise<RunAnswer[]>;
  /** Waits some seconds for the result of the fleet's rollout; null if it is still running. */
  fleetResult(request: {
    readonly fleet: string;
    readonly rolloutId: string;
  }): Promise<object | null>;
  /** Reads what earlier workflows of a run have left (OPS-16). */
  recallRun(request: RecallRequest): Promise<Recalled>;
  /** Durably stores a rollout's input and decisions, unless a later version is stored. */
  keepRun(request: KeptVersion & { readonly decisions: Ledger }): Promise<void>;
  /** Durably keeps a pause or a stop that no workflow has taken (OPS-20). */
  keepHold(request: KeepRequest): Promise<KeepAnswer>;
  openRollouts(): Promise<OpenRollouts>;
}
