/**
 * The interface that starts, watches and steers migrations. It is the same through the HTTP API and
 * through Temporal.
 */
import type { ProofName, StepProgress } from '../activities/contract.ts';
import type { ReplicaName } from '../core/ids.ts';
import type { Loss } from '../core/migration/losses.ts';
import type { Override } from '../core/migration/overrides.ts';
import type { ResumeForm } from '../core/situation/commands.ts';
import type { Accepted, MigrationStatus } from '../workflows/messages.ts';
import type { PlanAnswer } from '../workflows/replica/plan-replica.ts';
import type { MigrationRequest } from './migration-request.ts';
import type { MigrationRun } from './run-names.ts';
import type { AttemptReport } from './temporal/attempt-report.ts';
import type { ListedRun } from './temporal/run-page.ts';
import type { OperationOptions, PauseOptions, RunReport } from './temporal/workflow-calls.ts';
import type { WatchOptions } from './watch-runs.ts';

/** A migration's externally visible state, available even if its workflow does not respond. */
export interface MigrationReport extends RunReport<MigrationStatus> {
  readonly replica: ReplicaName;
  readonly migrationId: string | null;
  /** Progress of the running step, from its last heartbeat. */
  readonly progress: StepProgress | null;
  readonly attempt: AttemptReport | null;
}

export interface StartedMigration {
  readonly replica: ReplicaName;
  readonly migrationId: string;
  readonly workflowId: string;
  /**
   * Whether this call has started the migration. False when a migration with this id had been
   * started before.
   */
  readonly fresh: boolean;
}

export interface MigrationListing extends ListedRun {
  readonly replica: ReplicaName;
  readonly migrationId: string | null;
  /** The migration's phase while it runs; null without search attributes. */
  readonly phase?: string | null;
}

export interface AcceptedLoss {
  readonly loss: Loss;
  readonly reason: string;
}

export interface Migrations {
  /**
   * Starts the migration, or finds the one with the same id and input.
   * @throws `usage.invalid`; `migration.conflict` when the id was used with another input;
   *   `migration.illegal-action` when another migration of the replica runs
   */
  start(request: MigrationRequest): Promise<StartedMigration>;
  /**
   * Runs the checks of a start with this input, and changes nothing.
   * @throws `agent.unreachable`, `control.unreachable`
   */
  plan(request: MigrationRequest): Promise<PlanAnswer>;
  /**
   * Checks whether an agent serves the machine.
   * @returns a message that no agent does, which names machines that have an agent; null if an
   *   agent serves the machine, or if that is unknown
   */
  missingAgent?(host: string): Promise<string | null>;
  /** Reports the state of a migration. @throws `migration.not-found` */
  status(replica: MigrationRun): Promise<MigrationReport>;
  /** Reports until the migration has ended, once every `intervalMs`. */
  watch(replica: MigrationRun, options?: WatchOptions): AsyncGenerator<MigrationReport>;
  /**
   * Lists migrations: running ones first, then those that ended last. The list lags by a moment.
   */
  list(options: { readonly limit: number }): Promise<MigrationListing[]>;
  pause(replica: MigrationRun, options?: PauseOptions): Promise<Accepted>;
  /**
   * Overrides these refusals from now on. The request retries nothing, so a resume usually follows.
   */
  allow(
    replica: MigrationRun,
    allow: readonly Override[],
    options?: OperationOptions,
  ): Promise<Accepted>;
  /** Lets the migration pass this gate from now on. */
  passGate(
    run: MigrationRun,
    pass: { readonly gate: string; readonly reason: string },
    options?: OperationOptions,
  ): Promise<Accepted>;
  /** Ends a pause, retries a step that waits for an operator, or continues an interrupted run. */
  resume(replica: MigrationRun, options?: OperationOptions & ResumeForm): Promise<Accepted>;
  /** Approves the cutover, based on this proof. @throws `proof.stale` */
  approve(replica: MigrationRun, proof: ProofName, options?: OperationOptions): Promise<Accepted>;
  /** Throttles copies and comparisons; null removes the limit. */
  throttle(
    replica: MigrationRun,
    bytesPerSecond: number | null,
    options?: OperationOptions,
  ): Promise<Accepted>;
  /**
   * Requests a return to the source.
   * @throws `migration.illegal-action` when the migration is final or rolling back already
   */
  rollback(replica: MigrationRun, reason: string, options?: OperationOptions): Promise<Accepted>;
  /**
   * Cancels the rollback of a stopped replica. The replica stays on the target if the target has
   * lost nothing.
   * @throws `migration.illegal-action` in every other situation, and after the rollback's own
   *   cutover
   */
  cancelRollback(
    replica: MigrationRun,
    reason: string,
    options?: OperationOptions,
  ): Promise<Accepted>;
  /**
   * Accepts a loss that the status offers, so that a migration continues although a disk was lost,
   * wiped or restored. The journal keeps the reason.
   * @throws `migration.illegal-action` unless the migration waits for this choice
   */
  accept(
    replica: MigrationRun,
    acceptance: AcceptedLoss,
    options?: OperationOptions,
  ): Promise<Accepted>;
  /**
   * Finalizes: moves the source aside. No rollback is possible afterwards.
   * @throws `migration.illegal-action`
   */
  finalize(replica: MigrationRun, options?: OperationOptions): Promise<Accepted>;
  /** Ends the workflow and leaves the machine as it is; its record can be adopted later. */
  abandon(replica: MigrationRun, reason: string, options?: OperationOptions): Promise<Accepted>;
}
