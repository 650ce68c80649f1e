/** The messages with which a workflow takes a replica and runs its steps. */
import type { PlainHold } from '../../core/decisions/decision.ts';
import type { ReplicaName } from '../../core/ids.ts';
import type { AnsweringAgent } from '../../core/migration/clone-detection.ts';
import type { Space } from '../../core/migration/compaction.ts';
import type { Downtime } from '../../core/migration/downtime.ts';
import type { Loss } from '../../core/migration/losses.ts';
import type { MachineNotes } from '../../core/migration/machine-notes.ts';
import type { WithSiteTerms } from '../../core/migration/overrides.ts';
import type { TightSpace } from '../../core/migration/space-budget.ts';
import type { Sighting } from '../../core/migration/step-facts.ts';
import type { CheckCodes } from '../../core/migration/warnings.ts';
import type { Direction, MigrationMode, Phase } from '../../core/phases.ts';
import type { Signed } from '../../core/signed-orders.ts';
import type { StepResult } from '../../schemas/binding-record.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type {
  OperatorRecovery,
  PastRescue,
} from '../../storage/binding/migration/operator-recovery.ts';
import type { JournalMark } from '../../storage/binding/record/journal-mark.ts';

/** A message that names the last step which a workflow has seen (CUT-20). Absent before 0.8.0. */
export interface Marked {
  readonly lastSeen?: JournalMark | undefined;
}

/**
 * Every activity that touches a machine names its agent. A mismatch is refused before any effect.
 */
export interface Addressee extends Marked {
  readonly contractVersion: number;
  /** The agent's persisted uuid. */
  readonly agentId: string;
  /** Only the agent on this computer may act. If absent, any agent with the id may. */
  readonly computer?: string;
  readonly replica: ReplicaName;
}

export interface PingAnswer extends AnsweringAgent {
  /** The agent's release. Absent before 0.16.0. */
  readonly version?: string;
  readonly contractVersions: { readonly min: number; readonly max: number };
}

/** One preflight check: what was measured against which limit. */
export interface Finding extends CheckCodes {
  readonly check: string;
  readonly ok: boolean;
  readonly measured: string;
  readonly limit: string;
  /**
   * What the operator should do about a failure or a warning. Empty if the check has passed without
   * a warning.
   */
  readonly remedy: string;
  /** The error code, if the check failed with one. Absent in older histories. */
  readonly code?: string;
  /** The override that turns, or has turned, the check's refusal into a warning (SITE-1). */
  readonly override?: string;
  /** The expiry time of the token or certificate that the check is about. */
  readonly expiresMs?: number;
}

/** The options that determine what else a preflight checks. */
export interface PreflightScope extends Signed, WithSiteTerms {
  /** The member is part of a rollout, which transfers the leadership. */
  readonly rollout?: { readonly stopLeader: boolean };
  /** The preflight is for a single migration that has not begun, so no rollout checks the group. */
  readonly isSingleStart?: true;
  /** The preflight is for a plan, which starts nothing and may therefore estimate sizes. */
  readonly isPlan?: true;
  /**
   * For a plan: the public key with which the plan's client would sign the start; null without one.
   */
  readonly orderKey?: string | null;
  /** Set for the daily check, which reads no data. `usage` skips the checks of a migration. */
  readonly survey?: 'usage' | 'checks';
}

/** The storage that a replica runs on now. */
export interface Usage {
  readonly family: string;
  readonly bytes: number;
  readonly reclaimableBytes: number | null;
  readonly diskPercent: number;
}

export interface PreflightAnswer {
  /** Set if the agent has made the requested survey. */
  readonly isSurveyed?: true;
  readonly usage?: Usage;
  readonly findings: readonly Finding[];
  readonly entries: string;
  readonly bytes: number;
  /** Only for a compaction. */
  readonly space?: Space;
  /** How the replica would be migrated. */
  readonly mode: MigrationMode;
  /** As in the agent's configuration. Absent from earlier releases. */
  readonly plannedStopSeconds?: number;
}

export interface OwnActivityRequest extends Signed, Marked, WithSiteTerms {
  readonly agentId: string;
  /** As in {@link Addressee}. */
  readonly computer?: string;
  readonly input: MigrationInput;
  readonly inputDigest: string;
  readonly claim: string;
  readonly expectedLease: number;
  /** The migration's rollout is approved, so an invalid approval is refused before the stop. */
  readonly isApproved?: true;
  /** Arms the default rescue before any step stops the node (AVAIL-6). */
  readonly rescues?: true;
  /** As in {@link KeepAliveRequest}. */
  readonly holds?: true;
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
  /** How the replica is migrated. Absent in older histories. */
  readonly mode?: MigrationMode;
  /** Highest step number that has begun. */
  readonly step: number;
  readonly proof: ProofName | null;
  /** Log URI of the primary, and the tag that it is parked under. */
  readonly primary: { readonly log: string; readonly parkedTag: string | null };
  readonly rollingBack: boolean;
  /** Why the migration is rolling back, according to the record. Absent from earlier releases. */
  readonly rollbackReason?: string;
  /** What the probe after the node's last start has seen, for a workflow that started later. */
  readonly seen?: Sighting;
  /**
   * Says which side the replica is on during a migration in place, whose URIs may not tell the
   * sides apart. Present only while such a migration owns the replica.
   */
  readonly inPlace?: { readonly isOnTarget: boolean };
  /** The migration that ended last; absent in older histories. */
  readonly lastEnded?: string | null;
  /**
   * Set if an operator has taken over the replica on its machine (`quorumshift recover`) and no
   * workflow has taken it back since. Only `readBinding` returns this field, and not in earlier
   * releases.
   */
  readonly recovery?: OperatorRecovery;
}

export interface BindingRequest extends Addressee {
  readonly withAlarms?: true;
  readonly withInput?: true;
  /** Adds `holds` and `startedMs`. */
  readonly withHolds?: true;
}

export interface BindingAnswer extends BindingView, MachineNotes, Pick<SoakAnswer, 'alarms'> {
  /** The input of the open migration, if it was requested. */
  readonly input?: MigrationInput;
  readonly holds?: readonly PlainHold[];
  /** The throttle on the machine, if one was sent. Absent from agents before 0.14.0. */
  readonly bytesPerSecond?: number | null;
  readonly startedMs?: number;
  /** The agent starts the node if its workflow stays silent (AVAIL-6). */
  readonly awaitsRescue?: boolean;
  /**
   * The migration's `stop` step has not succeeded, so the node may serve in any phase of a
   * rollback.
   */
  readonly isUnstopped?: boolean;
  /** The migration's rollback begins with a stop, but was decided while the node was down. */
  readonly isUnstarted?: boolean;
}

/** The last pause or throttle that was requested for a migration, by any workflow. */
export interface RequestedControl {
  /** Who has paused the migration. Absent if the machine was not sent the authors. */
  readonly holds?: readonly PlainHold[];
  readonly paused: boolean;
  readonly bytesPerSecond: number | null;
}

/** The start time and downtime that the journal records for a migration that is taken over. */
export interface Journaled extends Downtime {
  readonly startedMs: number;
}

/** A rescue that a workflow finds when it takes the replica back. Absent before 0.14.0. */
export interface FoundRescue extends PastRescue {
  /** Why the rescue has failed, if that is known. */
  readonly reason?: string;
}

export type OwnAnswer = Ownership &
  Pick<MachineNotes, 'localPause'> & {
    readonly journaled?: Journaled;
    readonly rescue?: FoundRescue;
  };

type Ownership =
  | {
      readonly kind: 'owned';
      readonly view: BindingView;
      /** Null if nothing was requested for this migration yet. */
      readonly control: RequestedControl | null;
      /** The default rescue does not apply to this node. */
      readonly declinesRescue?: true;
      readonly isRescued?: true;
    }
  | {
      readonly kind: 'ended';
      readonly result: 'finalized' | 'rolled-back' | 'abandoned';
      /** The migration's rollback was a rescue (AVAIL-6). */
      readonly isRescued?: true;
    };

export interface StepRequest extends Addressee, Signed, WithSiteTerms {
  readonly migrationId: string;
  readonly lease: number;
  readonly step: number;
  /** For `swap` under a policy of manual approval: what was approved. */
  readonly approved?: ProofName;
  /**
   * For `swap`, the end of the window in which the cutover was allowed, as Unix time. If absent,
   * the window never ends.
   */
  readonly notAfterMs?: number;
  /** Who approved the cutover, or ended the soak. If absent, the policy did. */
  readonly decidedBy?: string;
  /**
   * Set if the group was not checked for this stop. The stop is then refused if the node votes
   * (AVAIL-2).
   */
  readonly onlyIfAbsent?: true;
  /** The workflow has waited for nothing since `validate` answered (CUT-7). */
  readonly followsValidation?: true;
  /**
   * The next step may run too, under the next number, if the table of phases marks that step with
   * `follows`.
   */
  readonly mayContinue?: true;
  /** An operator has resumed a failed probe, so a node that has died is started again. */
  readonly startsAgain?: true;
  /**
   * Set for a start that nobody has requested. The start is refused unless the node has no process,
   * and its files have this fingerprint. Only an agent that checks the fingerprint reports one with
   * a failure (AVAIL-3).
   */
  readonly onlyIfFiles?: string;
}

/** Identifies a replica that is in its soak under this lease. */
export interface SoakRequest extends Addressee, WithSiteTerms {
  readonly migrationId: string;
  readonly lease: number;
}

export interface FinalizeCheckRequest extends Omit<Addressee, 'agentId'>, WithSiteTerms {
  /** Null unless the inventory pins the agent's id. */
  readonly agentId: string | null;
  readonly migrationId: string;
}

export interface SpaceRequest extends SoakRequest, Signed {
  /** Trims the source if the disk is low, and `trim-source` is allowed. */
  readonly trims: boolean;
}

export interface SpaceAnswer {
  /** Absent while the disk has plenty of room, and from earlier releases (SPACE-6). */
  readonly space?: TightSpace;
  readonly trimFailure?: string;
  /** The target of a live replica is full, or its mirror is slow. */
  readonly writes?: Finding;
}

export interface SoakAnswer extends Pick<SpaceAnswer, 'space' | 'writes'>, Marked {
  /** Null if the replica serves correctly. */
  readonly failure: string | null;
  /** The failure is that somebody has changed the storage by hand (AVAIL-4). */
  readonly isRepair?: true;
  /**
   * A finding that the store's setting was reverted. It blocks finalize unless it is `ok` (SITE-7).
   */
  readonly setting?: Finding;
  /** Absent if the probe after the start has seen everything, and before 0.17.0 (SITE-18). */
  readonly seen?: Sighting;
  /** The storage host's alarms. Absent if no storage host answers, and before 0.10.0. */
  readonly alarms?: readonly string[];
}

/** A step's result and the record after it. */
export interface StepAnswer extends Marked {
  readonly result: StepResult;
  readonly view: BindingView;
  /**
   * The next step, if it has run too (`mayContinue`). `view` then shows the record after that step.
   */
  readonly follower?: { readonly result: StepResult; readonly tookMs: number };
}

export interface DecisionRequest extends StepRequest {
  readonly by: string;
  readonly reason: string;
}

export interface AcceptRequest extends DecisionRequest {
  readonly loss: Loss;
}

export interface ControlRequest extends Addressee {
  /** The authors of the pause. */
  readonly heldBy?: readonly PlainHold[];
  /** The order of requests: the later one counts, even if it arrives first. */
  readonly order: { readonly lease: number; readonly version: number };
  readonly paused: boolean;
  readonly bytesPerSecond: number | null;
}

export interface KeepAliveRequest extends Addressee {
  readonly migrationId: string;
  /** If true, the node stays down until the next request, however long that takes. */
  readonly holds: boolean;
  /** The default rescue applies. */
  readonly rescues?: boolean;
  /** The workflow's lease, and the last step that it has requested. A later step ends the hold. */
  readonly lease?: number;
  readonly step?: number;
}

export interface KeepAliveAnswer extends Pick<MachineNotes, 'localPause'> {
  /** A rescue has taken the replica, or the migration has ended under another owner. */
  readonly isTaken?: true;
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
  /** The step continues, but the next one waits (OPS-19). Absent before 0.15.0. */
  readonly isPausedLocally?: true;
}
