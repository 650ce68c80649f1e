/**
 * Starts, watches and steers migrations. A second start with the same id finds the first migration.
 * This client uses only Temporal. The machine's record is in the status of the running workflow or,
 * if there is none, in `quorumshift status --local`.
 */
import type { Client } from '@temporalio/client';

import type { ProofName } from '../../activities/contract.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { replicaText, replicaWorkflowId, type ReplicaName } from '../../core/ids.ts';
import { strictTerms, type Override } from '../../core/migration/overrides.ts';
import { withSafeguards } from '../../core/migration/safeguards.ts';
import type { Accepted, MigrateReplicaResult, MigrationStatus } from '../../workflows/messages.ts';
import type { PlanAnswer, planReplica } from '../../workflows/replica/plan-replica.ts';
import { awaitedResult, type ResultOptions } from '../awaited-resume.ts';
import type { MigrationRequest } from '../migration-request.ts';
import type {
  AcceptedLoss,
  MigrationListing,
  MigrationReport,
  Migrations,
  StartedMigration,
} from '../migrations.ts';
import { resumeRunning } from '../resume/resume-run.ts';
import { idIn, migrationSubject, type CallOptions, type MigrationRun } from '../run-names.ts';
import { watchRuns, type WatchOptions } from '../watch-runs.ts';
import { gateFindings } from './check-gates.ts';
import { missingAgent } from './connected-machines.ts';
import { Holds } from './holds.ts';
import { Interruptions, type ResumeOptions } from './interruptions.ts';
import { MigrationStarter, type StartOptions } from './migration-starter.ts';
import { recordedInput } from './orphaned-migrations.ts';
import { pendingStep } from './pending-step.ts';
import { interruptedText } from './rollout-runs.ts';
import { allOf, listedPage, type Page, type Run, type RunPageRequest } from './run-page.ts';
import { runPlan } from './run-plan.ts';
import { runResult } from './run-result.ts';
import {
  runState,
  WorkflowCalls,
  type ClientOptions,
  type Decides,
  type OperationOptions,
  type PauseOptions,
} from './workflow-calls.ts';

export type { StartOptions };

const workflowIdPrefix = 'replica/';

export class MigrationClient implements Migrations {
  readonly #client: Client;
  readonly #calls: WorkflowCalls;
  readonly #holds: Holds;
  readonly #interruptions: Interruptions;
  readonly #starter: MigrationStarter;
  readonly #knownHosts: ClientOptions['knownHosts'];

  constructor(options: ClientOptions) {
    this.#client = options.client;
    this.#knownHosts = options.knownHosts;
    this.#calls = new WorkflowCalls(options);
    this.#holds = new Holds(options, this.#calls.identity);
    this.#interruptions = new Interruptions(options, this.#calls);
    this.#starter = new MigrationStarter(
      options.client,
      this.#calls,
      this.#interruptions.sources,
      options,
    );
  }

  /**
   * Starts the migration, or finds the one with the same id and input.
   * @throws `usage.invalid`; `migration.conflict` when the id was used with another input;
   *   `migration.illegal-action` when another migration of the replica runs; `agent.duplicate`
   */
  async start(request: MigrationRequest, options: StartOptions = {}): Promise<StartedMigration> {
    const started = await this.#starter.start(request, options);
    await this.#interruptions.passLiftUp(started, options.lift ?? []);
    return started;
  }

  /**
   * Continues the migration in the machine's record with a new workflow, unless one is running.
   * @param options.host the replica's machine; by default that of its last workflow
   * @throws `migration.not-found`, `migration.illegal-action`, `agent.unreachable`
   */
  async resumeFromRecord(
    replica: ReplicaName,
    options: { readonly host?: string } & Pick<StartOptions, 'lift'> = {},
  ): Promise<StartedMigration> {
    const workflowId = replicaWorkflowId(replica);
    const run = await this.#calls.describe(workflowId);
    if (run !== null && runState(run.status.name) === 'running')
      return { replica, migrationId: String(run.memo?.['migrationId']), workflowId, fresh: false };
    const host = options.host ?? (await this.workflowStatus(replica)).status?.input.host;
    if (host === undefined) {
      const reason = `the last workflow of ${replicaText(replica)} does not answer, so name its machine with "host"`;
      throw fail('usage.invalid', { reason });
    }
    return this.start(await recordedInput(this.#client, host, replica), {
      isFromRecord: true,
      lift: options.lift,
    });
  }

  /**
   * Runs the checks of a start with this input, and changes nothing.
   * @throws `usage.invalid`, `agent.unreachable`, `agent.duplicate`, `control.unreachable`
   */
  async plan(request: MigrationRequest): Promise<PlanAnswer> {
    const { input, chosen, gates: names } = await this.#starter.parse(request);
    const site = withSafeguards(strictTerms, strictTerms, chosen);
    const { replica, host } = input;
    const subject = { workflowId: replicaText(replica), text: replicaText(replica) };
    await this.#starter.requireOneAgent('plan', input);
    try {
      const plan = { workflow: 'planReplica', input, subject, host, signer: this.#calls.signer };
      const answer = await runPlan<typeof planReplica>(this.#client, { ...plan, site });
      const frozen = await this.#interruptions.freezes.read({ clusters: [replica.cluster] });
      const members = [{ member: replica.member, host }];
      const about = { fleet: null, cluster: replica.cluster, members };
      const gates = await gateFindings(this.#client, { names, subject: about });
      return { ...answer, findings: [...answer.findings, ...gates], ...frozen };
    } catch (cause) {
      const reason = hasCode(cause, 'agent.unreachable') ? await this.missingAgent(host) : null;
      throw reason === null ? cause : fail('agent.unreachable', { host, reason }, { cause });
    }
  }

  /**
   * Checks whether an agent serves the machine.
   * @returns a message that no agent does, which names machines that have an agent; null if an
   *   agent serves the machine, or if that is unknown
   */
  missingAgent(host: string): Promise<string | null> {
    // The check only adds to a message, so it must not turn a start into a failure.
    return missingAgent(this.#client, host, this.#knownHosts).catch(() => null);
  }

  /** Reports the state of a migration, also of an interrupted one. @throws `migration.not-found` */
  status(replica: MigrationRun, options?: CallOptions): Promise<MigrationReport> {
    const subject = migrationSubject(replica);
    const idle = { replica: subject.path, progress: null, attempt: null };
    return this.#interruptions.report(subject, {
      read: () => this.workflowStatus(replica, options),
      accounts: ({ status }) => status?.accounts,
      lost: ({ id, ...report }) => ({ ...idle, migrationId: id, ...report }),
    });
  }

  /** As {@link status}, but only with what Temporal knows. @throws `migration.not-found` */
  async workflowStatus(replica: MigrationRun, options?: CallOptions): Promise<MigrationReport> {
    const subject = migrationSubject(replica);
    const { description, report } = await this.#calls.reportOf<MigrationStatus>(
      subject,
      'status',
      options,
    );
    const { attempt, progress } = pendingStep(description);
    // The step may have ended between the description and the query.
    const step = report.status?.timeline?.findLast(({ phase }) => phase === attempt?.step);
    return {
      replica: subject.path,
      migrationId: idIn(description.memo),
      ...report,
      status: progress?.isPausedLocally ? askingMachine(report.status) : report.status,
      progress: step?.endedMs == null ? progress : null,
      attempt,
    };
  }

  /** Reports until the migration has ended, once every `intervalMs`. */
  watch(replica: MigrationRun, options?: WatchOptions): AsyncGenerator<MigrationReport> {
    return watchRuns<MigrationReport>((last) => this.status(last ?? replica), options);
  }

  /** Waits for the end of the migration. @throws `run.failed`, `run.interrupted` */
  result(replica: MigrationRun, options: ResultOptions = {}): Promise<MigrateReplicaResult> {
    const subject = migrationSubject(replica);
    return awaitedResult(subject, options, {
      result: (run) => runResult(this.#client, run, options),
      latest: () => this.status(subject.path, options),
    });
  }

  /** @throws `hold.kept`, `hold.not-on-machine` if only the control store has the pause so far */
  pause(replica: MigrationRun, options?: PauseOptions): Promise<Accepted> {
    return this.#holds.request(migrationSubject(replica), { kind: 'paused', ...options }, (named) =>
      this.#update(replica, 'pause', named, { reason: options?.reason }),
    );
  }

  /** Lets the run pass one of its gates from now on. @throws `rollout.illegal-action` */
  passGate(
    run: MigrationRun,
    pass: { readonly gate: string; readonly reason: string },
    options?: OperationOptions,
  ): Promise<Accepted> {
    return this.#update(run, 'passGate', options, pass);
  }

  /**
   * Overrides these refusals from now on. The request retries nothing, so a resume usually follows.
   */
  allow(
    replica: MigrationRun,
    allow: readonly Override[],
    options?: OperationOptions,
  ): Promise<Accepted> {
    const decides = { kind: 'allow', overrides: allow } as const;
    return this.#update(replica, 'allow', options, { allow, decides });
  }

  /**
   * Ends a pause, and retries a step that waits for an operator. An interrupted migration continues
   * instead, and keeps its pause. `ifInterrupted` and `lift` choose one of the two.
   */
  async resume(replica: MigrationRun, options: ResumeOptions = {}): Promise<Accepted> {
    const subject = migrationSubject(replica);
    const continued = await this.#interruptions.resume(subject, options, (run, resume) =>
      this.#starter.continue(run, resume),
    );
    return (
      continued ??
      resumeRunning(
        this.#interruptions.sources,
        subject,
        { ...options, by: this.#calls.identity },
        (form) => this.#update(replica, 'resume', options, { ...form }),
      )
    );
  }

  /** Approves the cutover, based on this proof. @throws `proof.stale` */
  approve(replica: MigrationRun, proof: ProofName, options?: OperationOptions): Promise<Accepted> {
    const { digest, generation } = proof;
    const decides = { kind: 'approve', proof: { digest, generation } } as const;
    return this.#update(replica, 'approveCutover', options, { ...proof, decides });
  }

  /** Throttles copies and comparisons; null removes the limit. */
  throttle(
    replica: MigrationRun,
    bytesPerSecond: number | null,
    options?: OperationOptions,
  ): Promise<Accepted> {
    return this.#update(replica, 'throttle', options, { bytesPerSecond });
  }

  /**
   * Requests a return to the source.
   * @throws `migration.illegal-action` when the migration is final or rolling back already
   */
  rollback(replica: MigrationRun, reason: string, options?: OperationOptions): Promise<Accepted> {
    return this.#update(replica, 'rollback', options, { reason, decides: { kind: 'rollback' } });
  }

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
  ): Promise<Accepted> {
    const decides = { kind: 'cancel-rollback' } as const;
    return this.#update(replica, 'cancelRollback', options, { reason, decides });
  }

  /**
   * Accepts a loss that the status offers, so that a migration continues although a disk was lost,
   * wiped or restored. The journal keeps the reason.
   * @throws `migration.illegal-action` unless the migration waits for this choice
   */
  accept(
    replica: MigrationRun,
    acceptance: AcceptedLoss,
    options?: OperationOptions,
  ): Promise<Accepted> {
    const decides = { kind: 'accept', loss: acceptance.loss } as const;
    return this.#update(replica, 'accept', options, { ...acceptance, decides });
  }

  /**
   * Finalizes: moves the source aside. No rollback is possible afterwards.
   * @throws `migration.illegal-action`
   */
  finalize(replica: MigrationRun, options?: OperationOptions): Promise<Accepted> {
    return this.#update(replica, 'complete', options, { decides: { kind: 'finalize' } });
  }

  /** Ends the workflow and leaves the machine as it is; its record can be adopted later. */
  abandon(replica: MigrationRun, reason: string, options?: OperationOptions): Promise<Accepted> {
    return this.#update(replica, 'abandon', options, { reason });
  }

  /** Lists the migrations that Temporal knows, running ones first. The list lags by a moment. */
  async list(options: { readonly limit: number }): Promise<MigrationListing[]> {
    return allOf(options.limit, (request) => this.page(request));
  }

  /** Returns one page of the list. `next` is Temporal's page token, or null at the end. */
  async page(request: RunPageRequest): Promise<Page<MigrationListing>> {
    const of = { type: 'migrateReplica', prefix: workflowIdPrefix, ...request };
    return listedPage(this.#client, of, nameOf);
  }

  #update(
    replica: MigrationRun,
    name: string,
    options: OperationOptions | undefined,
    { decides, ...extra }: Readonly<Record<string, unknown>> & { readonly decides?: Decides },
  ): Promise<Accepted> {
    const subject = migrationSubject(replica);
    const notRunning = async () => {
      const report = await this.status(replica);
      const { cluster } = subject.path;
      const others = `; to hold a member whose turn has not come, run "quorumshift cluster pause ${cluster}" or "quorumshift freeze create --cluster ${cluster} --reason <text>"`;
      const ended = `it is ${report.outcome ?? report.run}${name === 'pause' ? others : ''}`;
      return fail('migration.illegal-action', {
        action: name,
        replica: subject.text,
        required: 'it must be running',
        actual: interruptedText(report) ?? ended,
      });
    };
    return this.#calls.update(subject, { name, options, extra, decides, notRunning });
  }
}

/** Makes the situation ask the machine, which knows more than the workflow. */
function askingMachine(status: MigrationStatus | null): MigrationStatus | null {
  if (status?.accounts === undefined) return status;
  return {
    ...status,
    accounts: status.accounts.map((own) => ({ ...own, ask: status.input.host })),
  };
}

function nameOf({ workflowId, memo, attribute, run }: Run) {
  const [cluster = '', member = ''] = workflowId.slice(workflowIdPrefix.length).split('/');
  const phase = run === 'running' ? attribute('QuorumshiftPhase') : null;
  return { replica: { cluster, member }, migrationId: memo('migrationId'), phase };
}
