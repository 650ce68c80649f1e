/**
 * The messages between workflows and agents: plain JSON, one object each way, with a
 * `contractVersion`. They never carry bulk data, and each stays below 10 kB.
 */
import type { FleetCluster, FleetPage } from '../control/rollouts/fleet-page.ts';
import type { ClusterResult } from '../control/rollouts/rollout-table.ts';
import type { ReplicaName } from '../core/ids.ts';
import type { AnsweringAgent } from '../core/migration/clone-detection.ts';
import type { Loss } from '../core/migration/losses.ts';
import type { Direction, MigrationMode, Phase, StepPhase } from '../core/phases.ts';
import type { RaftView } from '../core/raft/raft-view.ts';
import type { Signed } from '../core/signed-orders.ts';
import type { StepResult } from '../schemas/binding-record.ts';
import type { ClusterRollout } from '../schemas/cluster-rollout.ts';
import type { MigrationInput } from '../schemas/migration.ts';
import type { MaintenanceWindow } from '../schemas/rollout-policy.ts';
import type { OperatorRecovery } from '../storage/binding/migration/operator-recovery.ts';
import type { JournalSummary } from '../storage/binding/record/journal-summary.ts';
import type { InstanceUris } from '../storage/contracts.ts';

/**
 * Every activity that touches a machine names its agent. A mismatch is refused before any effect.
 */
export interface Addressee {
  readonly contractVersion: number;
  /** The agent's persisted uuid. */
  readonly agentId: string;
  /** Only the agent on this computer may act. If absent, any agent with the id may. */
  readonly computer?: string;
  readonly replica: ReplicaName;
}

export interface PingAnswer extends AnsweringAgent {
  readonly contractVersions: { readonly min: number; readonly max: number };
}

/** One preflight check: what was measured against which limit. */
export interface Finding {
  readonly check: string;
  readonly ok: boolean;
  readonly measured: string;
  readonly limit: string;
  /** Empty when ok. */
  readonly remedy: string;
  /** The error code, if the check failed with one. Absent in older histories. */
  readonly code?: string;
}

export interface PreflightAnswer {
  readonly findings: readonly Finding[];
  readonly entries: string;
  readonly bytes: number;
  /** How the replica would be migrated. */
  readonly mode: MigrationMode;
  /** As in the agent's configuration. Absent from earlier releases. */
  readonly plannedStopSeconds?: number;
}

export interface OwnActivityRequest extends Signed {
  readonly agentId: string;
  /** As in {@link Addressee}. */
  readonly computer?: string;
  readonly input: MigrationInput;
  readonly inputDigest: string;
  readonly claim: string;
  readonly expectedLease: number;
}

/** What an operator approves: a proof's digest, and the generation that it was made for. */
export interface ProofName {
  readonly digest: string;
  readonly generation: number;
}

/** What a workflow knows of a replica's record. */
export interface BindingView {
  readonly lease: number;
  readonly generation: number;
  readonly migrationId: string | null;
  readonly phase: Phase | null;
  readonly direction: Direction;
  /** Absent in older histories. */
  readonly mode?: MigrationMode;
  /** Highest step number that has begun. */
  readonly step: number;
  readonly proof: ProofName | null;
  /** Log URI of the primary, and the tag that it is parked under. */
  readonly primary: { readonly log: string; readonly parkedTag: string | null };
  readonly rollingBack: boolean;
  /** Present while a migration in place owns the replica. Its URIs may not tell the sides apart. */
  readonly inPlace?: { readonly isOnTarget: boolean };
  /** The migration that ended last; absent in older histories. */
  readonly lastEnded?: string | null;
  /**
   * Set if an operator has taken over the replica on its machine (`quorumshift recover`) and no
   * workflow has since. Only `readBinding` returns it, and not in earlier releases.
   */
  readonly recovery?: OperatorRecovery;
}

/** The last pause or throttle that was requested for a migration, by any workflow. */
export interface RequestedControl {
  readonly paused: boolean;
  readonly bytesPerSecond: number | null;
}

export type OwnAnswer =
  | {
      readonly kind: 'owned';
      readonly view: BindingView;
      /** Null if nothing was requested for this migration yet. */
      readonly control: RequestedControl | null;
    }
  | { readonly kind: 'ended'; readonly result: 'finalized' | 'rolled-back' | 'abandoned' };

export interface StepRequest extends Addressee, Signed {
  readonly migrationId: string;
  readonly lease: number;
  readonly step: number;
  /** For `swap` under a policy of manual approval: what was approved. */
  readonly approved?: ProofName;
  /**
   * For `swap`, Unix time: the end of the window in which it was allowed. If absent, it never ends.
   */
  readonly notAfterMs?: number;
  /** Who approved the cutover, or ended the soak. If absent, the policy did. */
  readonly decidedBy?: string;
}

/** Identifies a replica that is in its soak under this lease. */
export interface SoakRequest extends Addressee {
  readonly migrationId: string;
  readonly lease: number;
}

export interface SoakAnswer {
  /** Null if the replica serves correctly. */
  readonly failure: string | null;
}

/** A step's result and the record after it. */
export interface StepAnswer {
  readonly result: StepResult;
  readonly view: BindingView;
}

export interface DecisionRequest extends StepRequest {
  readonly by: string;
  readonly reason: string;
}

export interface AcceptRequest extends DecisionRequest {
  readonly loss: Loss;
}

export interface ControlRequest extends Addressee {
  /** The order of requests: the later one counts, even if it arrives first. */
  readonly order: { readonly lease: number; readonly version: number };
  readonly paused: boolean;
  readonly bytesPerSecond: number | null;
}

/** Heartbeat details of bulk steps; what `status` shows as progress. */
export interface StepProgress {
  readonly phase: Phase;
  readonly entriesDone: number;
  readonly entriesTotal: number;
  readonly bytesDone: number;
  readonly bytesTotal: number;
  readonly bytesPerSecond: number;
  readonly paused: boolean;
}

/**
 * Activities on `host-<id>`: one for each step, with the name of its phase, and the decisions that
 * change the direction.
 */
export type StepActivities = {
  readonly [P in StepPhase]: (request: StepRequest) => Promise<StepAnswer>;
};

export interface HostActivities extends StepActivities {
  preflight(request: Addressee & { readonly input: MigrationInput }): Promise<PreflightAnswer>;
  checkSoak(request: SoakRequest): Promise<SoakAnswer>;
  own(request: OwnActivityRequest): Promise<OwnAnswer>;
  decideRollback(request: DecisionRequest): Promise<StepAnswer>;
  /** Cancels a rollback: the replica stays on the target. */
  decideForward(request: DecisionRequest): Promise<StepAnswer>;
  decideAccept(request: AcceptRequest): Promise<StepAnswer>;
}

/** The state of the member on the agent's own machine. */
export interface MemberAnswer {
  /** Null if the adapter got no response; `problem` gives the reason. */
  readonly raft: RaftView | null;
  readonly problem: string | null;
  /** The member's binding record, or null if it has none. */
  readonly binding: BindingView | null;
  /** Other replicas that stop when its process does. */
  readonly sharesProcessWith: readonly ReplicaName[];
  /** If the request has a challenge, and the machine a key (members/signed-answers.ts). */
  readonly signature?: string;
}

/** Includes the agent's uuid if that is pinned. */
export interface MemberRequest extends Omit<Addressee, 'agentId'> {
  readonly agentId: string | null;
  /** Asks for a signed answer. */
  readonly challenge?: string;
}

export interface TransferRequest extends MemberRequest, Signed {
  /** The rollout whose order allows it; absent from earlier releases. */
  readonly rolloutId?: string;
  /** Raft id of the member that is to lead. */
  readonly to: string;
}

/** The agent's response to `doctor`. */
export interface MachineAnswer extends PingAnswer {
  /** The agent's release. */
  readonly version: string;
  /** Its clock, milliseconds since 1970. */
  readonly nowMs: number;
  /** The URI schemes of its families. Absent from agents that have only the built-in ones. */
  readonly schemes?: readonly string[];
  /** Checks of the agent's setup on the machine: permissions, roots, hooks. */
  readonly findings: readonly Finding[];
  /** Absent if the machine has no keys. */
  readonly signing?: MachineSigning;
}

/** The public keys of a machine. */
export interface MachineSigning {
  readonly isEnforced: boolean;
  readonly key: string;
  /** The keys whose orders it accepts. */
  readonly orderKeys: readonly string[];
}

export interface ListReplicasRequest {
  readonly contractVersion: number;
  /**
   * Lists the replicas whose names sort after this `<cluster>/<member>`. Null starts at the first.
   */
  readonly after: string | null;
  readonly limit: number;
  /** Adds the input of each open migration. Older agents ignore it. */
  readonly withInputs?: boolean;
}

/** A replica that the machine's state directory knows. */
export interface HostedReplica {
  readonly replica: ReplicaName;
  /** Null for a directory without a record. */
  readonly primary: BindingView['primary'] | null;
  /** The primary's three URIs. Absent if there is no primary, and from older agents. */
  readonly uris?: InstanceUris;
  readonly phase: Phase | null;
  readonly migrationId: string | null;
  /** Of the open migration, if it was requested. */
  readonly input?: MigrationInput;
  /** Why its record cannot be read. */
  readonly problem: string | null;
}

export interface ReplicaPage {
  readonly replicas: readonly HostedReplica[];
  /** Where the next page begins; null at the end. */
  readonly next: string | null;
  /** The number of replicas on the machine. */
  readonly total: number;
}

export interface ListProofsRequest {
  readonly contractVersion: number;
  readonly replica: ReplicaName;
  /** Lists the files older than the file of this name. Null starts at the newest. */
  readonly after: string | null;
  readonly limit: number;
}

/** A file in the replica's `proofs/`: a proof, or the report of a comparison that failed. */
export interface ProofFile {
  readonly file: string;
  readonly kind: 'proof' | 'report';
  readonly bytes: number;
  /** The digest that identifies a proof; null for a report or a damaged file. */
  readonly digest: string | null;
  /** ISO 8601, UTC; null if `digest` is null. */
  readonly createdAt: string | null;
}

export interface ProofPage {
  /** Newest first, by the migration number in the file names. */
  readonly files: readonly ProofFile[];
  /** Where the next page begins; null at the end. */
  readonly next: string | null;
}

export interface ReadProofRequest {
  readonly contractVersion: number;
  readonly replica: ReplicaName;
  readonly file: string;
  /** In bytes. */
  readonly from: number;
}

export interface ProofPart {
  readonly base64: string;
  /** Where the next part begins; null at the end. */
  readonly next: number | null;
}

export interface ListJournalRequest {
  readonly contractVersion: number;
  readonly replica: ReplicaName;
  /** Lists the lines before this line number. Null starts at the newest. */
  readonly before: number | null;
}

export interface JournalPage {
  /** The newest first. */
  readonly lines: readonly JournalSummary[];
  /** Where the next page begins; null at the end. */
  readonly next: number | null;
}

export interface LatencyRequest {
  readonly contractVersion: number;
  readonly replica: ReplicaName;
}

/** What a storage host measured of a replica in the last minute; times in milliseconds. */
export interface ReplicaLatency {
  readonly appendP50Ms: number;
  readonly appendP99Ms: number;
  /** How much longer the mirror took; 0 without one. */
  readonly mirrorLagP99Ms: number;
  readonly entriesPerSecond: number;
}

/** Activities on `host-<id>-control`: short, with slots of their own. */
export interface ControlActivities {
  ping(): Promise<PingAnswer>;
  readMachine(): Promise<MachineAnswer>;
  listReplicas(request: ListReplicasRequest): Promise<ReplicaPage>;
  listProofs(request: ListProofsRequest): Promise<ProofPage>;
  /** Null if there is no such file. */
  readProof(request: ReadProofRequest): Promise<ProofPart | null>;
  listJournal(request: ListJournalRequest): Promise<JournalPage>;
  /** Null if no storage host serves the replica. */
  readLatency(request: LatencyRequest): Promise<ReplicaLatency | null>;
  readBinding(request: Addressee): Promise<BindingView | null>;
  setControl(request: ControlRequest): Promise<void>;
  /** Queries the member itself, through the adapter of the agent's configuration. */
  readMember(request: MemberRequest): Promise<MemberAnswer>;
  /**
   * Runs on the leader's agent. Returns when the transfer has been requested, not when it is done.
   */
  transferLeadership(request: TransferRequest): Promise<void>;
}

export type { ClusterResult, FleetCluster, FleetPage };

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
}

export interface Notice {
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
  /** The id of a cluster or fleet rollout, from its memo. */
  readonly rolloutId: string | null;
}

export interface ScheduleAnswer {
  readonly exists: boolean;
  /** The total number of runs that did not start within the catch-up window. */
  readonly missed: number;
  readonly nextAtMs: number | null;
}

/** Activities on `quorumshift-store`, which run on the machine that has the control store. */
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
  audit(entry: AuditEntry): Promise<void>;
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
  }): Promise<{ readonly fresh: boolean; readonly startedMs: number }>;
  /** Durable when it returns; a later result of the same cluster and rollout replaces it. */
  recordResult(
    request: ClusterResult & { readonly fleet: string; readonly rolloutId: string },
  ): Promise<void>;
  /** Those of `clusters` whose results this rollout has recorded. */
  endedClusters(request: {
    readonly fleet: string;
    readonly rolloutId: string;
    readonly clusters: readonly string[];
  }): Promise<ClusterResult[]>;
  /** Takes the schedule's id on the server. */
  describeSchedule(request: { readonly schedule: string }): Promise<ScheduleAnswer>;
  describeRuns(request: { readonly workflowIds: readonly string[] }): Promise<RunAnswer[]>;
}
