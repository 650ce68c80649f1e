/** The queries of a machine and of its replicas’ records, which change nothing. */
import type { ReplicaName } from '../../core/ids.ts';
import type { MigrationMode, Phase } from '../../core/phases.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { JournalSummary } from '../../storage/binding/record/journal-summary.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { BindingView, Finding, PingAnswer } from './migration.ts';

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
  /** The machine's public keys. Absent if it has none. */
  readonly signing?: MachineSigning;
  /** It has no keys, and takes no new migration without them. */
  readonly needsKeys?: true;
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
  /** Adds the input of each open migration. */
  readonly withInputs?: boolean;
  /** Lists the storage host's replicas in `discovered` instead. */
  readonly discover?: { readonly challenge: string };
  /** Adds the `processes` of these replicas. */
  readonly processesOf?: readonly ReplicaName[];
}

export interface ReplicaProcess {
  readonly replica: ReplicaName;
  /** The mode of a migration that names none. */
  readonly mode: MigrationMode;
  /** The clusters of the other replicas that stop when this one does. */
  readonly clusters: readonly string[];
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
  /** The input of the open migration. Present only if the request set `withInputs`. */
  readonly input?: MigrationInput;
  /** Why its record cannot be read. */
  readonly problem: string | null;
}

/** A replica of the storage host, and its group as its own node reports it. */
export interface DiscoveredMember {
  readonly replica: ReplicaName;
  readonly source: InstanceUris;
  readonly raftId: string;
  /** The Raft ids of all members of its group. */
  readonly peers: readonly string[];
  readonly migrationId: string | null;
}

export type DiscoveredReplica =
  | DiscoveredMember
  | {
      readonly replica: ReplicaName;
      readonly problem: string;
      /** Only its copies remain, so it belongs to no group (CUT-24). */
      readonly isDeleted?: true;
    };

export interface ReplicaPage {
  /** The storage host's replicas, if the request set `discover`. `replicas` is then empty. */
  readonly discovered?: readonly DiscoveredReplica[];
  /** The machine's signature of a page with `discovered`. Absent if the machine has no key. */
  readonly signature?: string;
  readonly replicas: readonly HostedReplica[];
  readonly processes?: readonly ReplicaProcess[];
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
  /** When the proof was made, in ISO 8601, UTC. Null if `digest` is null. */
  readonly createdAt: string | null;
}

export interface ProofPage {
  /** The page's files, newest first by the migration number in their names. */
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
  /** The page's lines, newest first. */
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
