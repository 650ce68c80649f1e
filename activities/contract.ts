/**
 * The activities of an agent. Their messages (`messages/`) are plain JSON, one object each way,
 * with a `contractVersion`. They never carry bulk data, and each stays below 10 kB.
 */
import type { StepPhase } from '../core/phases.ts';
import type { MigrationInput } from '../schemas/migration.ts';
import type {
  JournalPage,
  LatencyRequest,
  ListJournalRequest,
  ListProofsRequest,
  ListReplicasRequest,
  MachineAnswer,
  ProofPage,
  ProofPart,
  ReadProofRequest,
  ReplicaLatency,
  ReplicaPage,
} from './messages/machine.ts';
import type { MemberAnswer, MemberRequest, TransferRequest } from './messages/member.ts';
import type {
  AcceptRequest,
  Addressee,
  BindingAnswer,
  BindingRequest,
  ControlRequest,
  DecisionRequest,
  FinalizeCheckRequest,
  KeepAliveAnswer,
  KeepAliveRequest,
  Marked,
  OwnActivityRequest,
  OwnAnswer,
  PingAnswer,
  PreflightAnswer,
  PreflightScope,
  SoakAnswer,
  SoakRequest,
  SpaceAnswer,
  SpaceRequest,
  StepAnswer,
  StepRequest,
} from './messages/migration.ts';

export type * from './messages/machine.ts';
export type * from './messages/member.ts';
export type * from './messages/migration.ts';
export type * from './messages/store.ts';

/**
 * Activities on `host-<id>`: one for each step, with the name of its phase, and the decisions that
 * change the direction.
 */
export type StepActivities = {
  readonly [P in StepPhase]: (request: StepRequest) => Promise<StepAnswer>;
};

export interface HostActivities extends StepActivities {
  preflight(
    request: Addressee & PreflightScope & { readonly input: MigrationInput },
  ): Promise<PreflightAnswer>;
  checkSoak(request: SoakRequest): Promise<SoakAnswer>;
  /** Called only after the agent has reported a tight disk. */
  watchSpace(request: SpaceRequest): Promise<SpaceAnswer>;
  /** Fails as `finalize` would. */
  checkFinalize(request: FinalizeCheckRequest): Promise<void>;
  own(request: OwnActivityRequest): Promise<OwnAnswer & Marked>;
  decideRollback(request: DecisionRequest): Promise<StepAnswer>;
  /** Cancels a rollback: the replica stays on the target. */
  decideForward(request: DecisionRequest): Promise<StepAnswer>;
  decideAccept(request: AcceptRequest): Promise<StepAnswer>;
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
  readBinding(request: BindingRequest): Promise<BindingAnswer | null>;
  setControl(request: ControlRequest): Promise<void>;
  /** Agents before 0.14.0 answer nothing. */
  keepAlive(request: KeepAliveRequest): Promise<KeepAliveAnswer | void>;
  /** Queries the member itself, through the adapter of the agent's configuration. */
  readMember(request: MemberRequest): Promise<MemberAnswer>;
  /**
   * Runs on the leader's agent. Returns when the transfer has been requested, not when it is done.
   */
  transferLeadership(request: TransferRequest): Promise<void>;
}
