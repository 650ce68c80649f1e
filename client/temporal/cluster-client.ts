/**
 * Plans, starts, watches and steers the rollout of a cluster. A second start with the same id finds
 * the first rollout. If that rollout was abandoned or terminated, the start continues it.
 */
import { type Client, type WorkflowExecutionDescription } from '@temporalio/client';

import { hasCode } from '../../core/errors.ts';
import { clusterWorkflowId, controlTaskQueue } from '../../core/ids.ts';
import { haveSameMembers, rolloutDifference } from '../../core/migration/input-difference.ts';
import { strictTerms, type Override, type WithSiteTerms } from '../../core/migration/overrides.ts';
import type { Unanswered } from '../../core/view/run-view.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { rolloutDigest } from '../../schemas/input-digest.ts';
import type { ClusterPlan, planCluster } from '../../workflows/cluster/plan-cluster.ts';
import type { migrateCluster } from '../../workflows/cluster/workflow.ts';
import type {
  Accepted,
  ClusterStanding,
  ClusterStatus,
  MigrateClusterResult,
} from '../../workflows/messages.ts';
import { awaitedResult, type ResultOptions } from '../awaited-resume.ts';
import type { MigrationReport } from '../migrations.ts';
import { requireNotAbandoned } from '../resume/abandoned-run.ts';
import { resumeRunning } from '../resume/resume-run.ts';
import { inputConflict, requireSameCluster } from '../resume/same-input.ts';
import { withLiveAccounts } from '../resume/source-facts.ts';
import type { ClusterRolloutRequest } from '../rollout-request.ts';
import { clusterSubject, idIn, type CallOptions, type ClusterRun } from '../run-names.ts';
import { watchRuns, type WatchOptions } from '../watch-runs.ts';
import { failingTask } from './failing-task.ts';
import { Holds } from './holds.ts';
import { Interruptions, type ResumeOptions } from './interruptions.ts';
import { MachineClient } from './machine-client.ts';
import { MigrationClient } from './migration-client.ts';
import { notRunningError, rolloutStanding } from './rollout-runs.ts';
import {
  allOf,
  listedPage,
  type ListedRun,
  type Page,
  type Run,
  type RunPageRequest,
} from './run-page.ts';
import { runPlan } from './run-plan.ts';
import { runResult } from './run-result.ts';
import { SearchAttributes } from './search-attributes.ts';
import {
  controlUnreachable,
  runState,
  WorkflowCalls,
  type ClientOptions,
  type Decides,
  type OperationOptions,
  type PauseOptions,
  type RunReport,
} from './workflow-calls.ts';

export { rolloutDigest };

const workflowIdPrefix = clusterWorkflowId('');

/**
 * How long to wait for a run that is ending. An abandoned run waits at most for one agent call,
 * which has returned within this time.
 */
const endsWithinMs = 15_000;

/** A rollout's externally visible state, available even if its workflow does not respond. */
export interface ClusterReportSeen extends RunReport<ClusterStatus> {
  readonly cluster: string;
  readonly rolloutId: string | null;
  /** The members' open migrations, as they report themselves. */
  readonly migrations: readonly MigrationReport[];
}

export interface StartedRollout {
  readonly cluster: string;
  readonly rolloutId: string;
  readonly workflowId: string;
  /**
   * Whether this call has started the rollout. False if a rollout with this id is already running
   * or has ended.
   */
  readonly fresh: boolean;
  /** The running rollout has taken this input's members. Absent otherwise. */
  readonly amended?: boolean;
}

export interface ClusterListing extends ListedRun {
  readonly cluster: string;
  readonly rolloutId: string | null;
}

export interface SkipOptions extends OperationOptions {
  /** Gives up a member that has left the Raft configuration, whatever its migration was doing. */
  readonly departed?: boolean;
}

export interface FinalizeOptions extends OperationOptions {
  /** The members of a cluster, or the clusters of a fleet, to finalize. No others are finalized. */
  readonly only?: readonly string[] | undefined;
}

export class ClusterClient {
  readonly #client: Client;
  readonly #calls: WorkflowCalls;
  readonly #holds: Holds;
  readonly #interruptions: Interruptions;
  readonly #migrations: MigrationClient;
  readonly #searchAttributes: SearchAttributes;

  constructor(options: ClientOptions) {
    this.#client = options.client;
    this.#calls = new WorkflowCalls(options);
    this.#holds = new Holds(options, this.#calls.identity);
    this.#interruptions = new Interruptions(options, this.#calls);
    this.#migrations = new MigrationClient(options);
    this.#searchAttributes = new SearchAttributes(options.client);
  }

  /**
   * Starts the rollout, or finds the rollout with the same id. An existing rollout takes this
   * input's members if some have been added or removed and nothing else differs. It also takes this
   * client's signature.
   * @throws `usage.invalid`; `rollout.conflict` when the id was used with another input;
   *   `rollout.illegal-action` when another rollout of the cluster runs; `agent.duplicate`
   */
  async start(
    request: ClusterRolloutRequest,
    { site = strictTerms }: WithSiteTerms = {},
  ): Promise<StartedRollout> {
    const input = await this.#inputOf(request);
    const { cluster, rolloutId } = input;
    const workflowId = clusterWorkflowId(cluster);
    const searchAttributes = await this.#searchAttributes.ours();
    const typedSearchAttributes = await this.#searchAttributes.pairs({
      QuorumshiftCluster: cluster,
    });
    const rollout = { kind: 'given', input } as const;
    const trim = { kind: 'allow', override: 'trim-source', subject: workflowId } as const;
    const signed = await this.#calls.signed(async (signer) => ({
      ...(await signer.cluster(input)),
      ...(site.allow.includes(trim.override) &&
        (await signer.decision({ ...trim, id: rolloutId }))),
    }));
    await this.#untilEnded(cluster);
    const { sources } = this.#interruptions;
    // No comparison with the store is needed for a running workflow, which has compared its own
    // input, or for a generated id, which has no input yet.
    const isCompared =
      request.rolloutId === undefined || (await sources.latest(workflowId))?.run === 'running';
    const isStored = !isCompared && (await requireSameCluster(sources, input));
    const change = await this.#membersChange(input, isStored);
    if (change?.isOpen === true) {
      if (site.allow.length > 0) await this.allow(cluster, site.allow);
      const extra = { members: input.members, ...signed };
      if (change.differs) await this.#update(cluster, 'amend', { options: undefined, extra });
      else await this.#calls.signAgain(workflowId, signed);
      return {
        cluster,
        rolloutId,
        workflowId,
        fresh: false,
        ...(change.differs && { amended: true }),
      };
    }
    const fresh = await this.#calls.startOnce(workflowId, {
      isSame: async (run) =>
        run.runId === change?.runId
          ? !change.differs && change.outcome === 'finalized'
          : this.#isSame(run, input, isStored),
      start: async () => {
        if (request.rolloutId !== undefined)
          await requireNotAbandoned(sources, { workflowId, id: rolloutId });
        await this.#requireOneAgent('start', input);
        await this.#client.workflow.start<typeof migrateCluster>('migrateCluster', {
          workflowId,
          taskQueue: controlTaskQueue,
          args: [{ rollout, coordinator: null, searchAttributes, site, ...signed }],
          memo: { rolloutId, inputDigest: rolloutDigest(input) },
          typedSearchAttributes,
          workflowIdConflictPolicy: 'FAIL',
          workflowIdReusePolicy: 'ALLOW_DUPLICATE',
        });
      },
    });
    if (!fresh) await this.#calls.signAgain(workflowId, signed);
    return { cluster, rolloutId, workflowId, fresh };
  }

  /**
   * Waits for a run that is about to end. A run that was abandoned or has its outcome ends once
   * that is recorded. A start at that moment needs a new run, so the start waits for the end,
   * unless the store is down.
   */
  async #untilEnded(cluster: string): Promise<void> {
    const { workflowId } = clusterSubject(cluster);
    const run = await this.#calls.describe(workflowId);
    if (run === null || runState(run.status.name) !== 'running') return;
    const status = await this.ownStatus(cluster);
    if (status === null || status.actions.length > 0) return;
    const atMs = Date.now() + endsWithinMs;
    await this.#client.withDeadline(atMs, () => this.result(cluster)).catch(() => {});
  }

  /**
   * Finds how a repeated start changes the members. Null unless the newest run has this id, and
   * differs from `input` at most in who its members are. Its memo has only the digest of its first
   * input, so the run itself is asked.
   * @throws `rollout.conflict` if it differs otherwise
   */
  async #membersChange(input: ClusterRollout, isStored: boolean) {
    const workflowId = clusterWorkflowId(input.cluster);
    const { memo = {}, closeTime } = (await this.#calls.describe(workflowId)) ?? {};
    const isFirstInput = memo['inputDigest'] === rolloutDigest(input);
    if (memo['rolloutId'] !== input.rolloutId || (isFirstInput && closeTime)) return null;
    const seen = await this.#calls.report<ClusterStatus>(workflowId, 'clusterStatus');
    if (seen === null) return null;
    const { status, run, outcome } = seen.report;
    const yields = run !== 'running' && (isStored || run === 'failed');
    if (status === null && (isFirstInput || yields)) return null;
    if (status === null) throw controlUnreachable('change', `cluster ${input.cluster}`);
    const difference = rolloutDifference(status.rollout, input);
    if (status.rollout.rolloutId !== input.rolloutId || (difference !== null && yields))
      return null;
    if (difference !== null) throw inputConflict(input.rolloutId, difference);
    const differs = !haveSameMembers(status.rollout, input);
    return { runId: seen.description.runId, isOpen: run === 'running', outcome, differs };
  }

  /** Whether a run, open or finished for good, is this same rollout. */
  async #isSame(
    run: WorkflowExecutionDescription,
    input: ClusterRollout,
    isStored: boolean,
  ): Promise<boolean> {
    const { rolloutId } = input;
    const digest = { name: 'inputDigest', value: rolloutDigest(input) };
    const standing = rolloutStanding(run, {
      ...clusterSubject(input.cluster),
      rolloutId,
      digest,
      isStored,
    });
    if (standing !== 'closed') return standing === 'open';
    // A rollout that was terminated or has failed continues. The start refuses an abandoned
    // rollout.
    if (run.status.name !== 'COMPLETED') return false;
    return (await this.result(input)).outcome === 'finalized';
  }

  /**
   * Runs the checks of a start with this input, and changes nothing.
   * @throws `usage.invalid`, `agent.unreachable`, `agent.duplicate`, `control.unreachable`
   */
  async plan(
    request: ClusterRolloutRequest,
    { site = strictTerms }: WithSiteTerms = {},
  ): Promise<ClusterPlan> {
    const input = await this.#inputOf(request);
    const { cluster, members } = input;
    await this.#requireOneAgent('plan', input);
    const plan = await runPlan<typeof planCluster>(this.#client, {
      workflow: 'planCluster',
      signer: this.#calls.signer,
      site,
      input,
      subject: { workflowId: clusterWorkflowId(cluster), text: `cluster ${cluster}` },
      host: members.map(({ host }) => host).join(', '),
    });
    return { ...plan, ...(await this.#interruptions.freezes.read({ clusters: [cluster] })) };
  }

  #requireOneAgent(verb: string, { cluster, members }: ClusterRollout): Promise<void> {
    const hosts = members.map(({ host }) => host);
    const action = `${verb} the rollout of cluster ${cluster}`;
    return new MachineClient(this.#client).requireOneAgent(hosts, action);
  }

  /** Reports the state of a rollout, also of an interrupted one. @throws `rollout.not-found` */
  status(cluster: ClusterRun, options?: CallOptions): Promise<ClusterReportSeen> {
    const subject = clusterSubject(cluster);
    return this.#interruptions.report(subject, {
      read: () => this.workflowStatus(cluster, options),
      accounts: withLiveAccounts,
      lost: ({ id, ...report }) => ({ ...subject.path, rolloutId: id, ...report, migrations: [] }),
      replicas: ({ status }) =>
        (status?.members ?? []).map(({ member, host }) => ({
          replica: { ...subject.path, member },
          host,
        })),
    });
  }

  /** As {@link status}, but only with what Temporal knows. @throws `rollout.not-found` */
  async workflowStatus(cluster: ClusterRun, options?: CallOptions): Promise<ClusterReportSeen> {
    const subject = clusterSubject(cluster);
    const { description, report } = await this.#calls.reportOf<ClusterStatus>(
      subject,
      'clusterStatus',
      options,
    );
    return {
      ...subject.path,
      rolloutId: idIn(description.memo),
      ...report,
      migrations: report.status === null ? [] : await this.#migrationsOf(report.status),
    };
  }

  /** Reads only the workflow's own status, in one call; null if it does not answer soon. */
  ownStatus(cluster: string): Promise<ClusterStatus | null> {
    return this.#calls.query<ClusterStatus>(clusterWorkflowId(cluster), 'clusterStatus');
  }

  /** The cause and the remedy if the rollout's workflow task keeps failing; otherwise null. */
  async whyStuck(cluster: ClusterRun): Promise<Unanswered | null> {
    const { workflowId, id } = clusterSubject(cluster);
    const run = await this.#calls.describe(workflowId);
    if (run === null || (id !== null && idIn(run.memo) !== id)) return null;
    const failing = await failingTask(this.#client, run);
    return failing && { kind: 'failed', reason: failing.reason, remedy: failing.remedy };
  }

  /**
   * Reads what a program needs to steer the rollout. Null if there is no rollout, or if the rollout
   * does not answer soon.
   */
  standing(cluster: string): Promise<ClusterStanding | null> {
    return this.#calls.query<ClusterStanding>(clusterWorkflowId(cluster), 'clusterStanding');
  }

  /** The migrations of the members that are migrating, soaking or failed. */
  async #migrationsOf({ rollout, members }: ClusterStatus): Promise<MigrationReport[]> {
    const open = members.filter(
      ({ stage, report }) =>
        ['moving', 'soaking', 'failed'].includes(stage) && report !== null && !report.outcome,
    );
    const { cluster } = rollout;
    const known = await Promise.all(
      open.map(async ({ member }) => {
        try {
          return [await this.#migrations.workflowStatus({ cluster, member })];
        } catch (error) {
          if (hasCode(error, 'migration.not-found')) return [];
          throw error;
        }
      }),
    );
    return known.flat();
  }

  /** Reports until the rollout has ended, once every `intervalMs`. */
  watch(cluster: ClusterRun, options?: WatchOptions): AsyncGenerator<ClusterReportSeen> {
    return watchRuns<ClusterReportSeen>((last) => this.status(last ?? cluster), options);
  }

  /** Waits for the end of the rollout. @throws `run.failed`, `run.interrupted` */
  result(cluster: ClusterRun, options: ResultOptions = {}): Promise<MigrateClusterResult> {
    const subject = clusterSubject(cluster);
    return awaitedResult(subject, options, {
      result: (run) => runResult(this.#client, run, options),
      latest: () => this.status(subject.path.cluster, options),
    });
  }

  /** @throws `hold.kept`, `hold.not-on-machine` if only the control store has the pause so far */
  pause(cluster: ClusterRun, options?: PauseOptions): Promise<Accepted> {
    return this.#holds.request(clusterSubject(cluster), { kind: 'paused', ...options }, (named) =>
      this.#update(cluster, 'pause', { options: named, extra: { reason: options?.reason } }),
    );
  }

  /** Lets the run pass one of its gates from now on. @throws `rollout.illegal-action` */
  passGate(
    run: ClusterRun,
    pass: { readonly gate: string; readonly reason: string },
    options?: OperationOptions,
  ): Promise<Accepted> {
    return this.#update(run, 'passGate', { options, extra: pass });
  }

  /**
   * Overrides these refusals from now on. The request retries nothing, so a resume usually follows.
   */
  allow(
    cluster: ClusterRun,
    allow: readonly Override[],
    options?: OperationOptions,
  ): Promise<Accepted> {
    const decides = { kind: 'allow', overrides: allow } as const;
    return this.#update(cluster, 'allow', { options, extra: { allow }, decides });
  }

  /**
   * Ends a pause, and retries what failed. An interrupted rollout continues instead, and keeps its
   * pause. `ifInterrupted` and `lift` choose one of the two.
   * @throws `rollout.needs-start`, `run.held`
   */
  async resume(cluster: ClusterRun, options: ResumeOptions = {}): Promise<Accepted> {
    const subject = clusterSubject(cluster);
    return (
      (await this.#interruptions.resume(subject, options)) ??
      resumeRunning(
        this.#interruptions.sources,
        subject,
        { ...options, by: this.#calls.identity },
        (form) =>
          this.#update(cluster, 'resume', {
            options,
            extra: { ...form },
            decides: { kind: 'resume' },
          }),
      )
    );
  }

  /** Allows the cutovers. */
  approve(cluster: ClusterRun, options?: OperationOptions): Promise<Accepted> {
    return this.#update(cluster, 'approve', { options, decides: { kind: 'approve' } });
  }

  /** Throttles copies and comparisons; null removes the limit. */
  throttle(
    cluster: ClusterRun,
    bytesPerSecond: number | null,
    options?: OperationOptions,
  ): Promise<Accepted> {
    return this.#update(cluster, 'throttle', { options, extra: { bytesPerSecond } });
  }

  /** Skips the member. @throws `rollout.illegal-action` while its migration is in progress */
  skip(cluster: ClusterRun, member: string, options?: SkipOptions): Promise<Accepted> {
    const extra = { member, ...(options?.departed && { departed: true }) };
    return this.#update(cluster, 'skip', { options, extra });
  }

  /**
   * Rolls back one member or, with null, all that have moved, the newest first.
   * @throws `rollout.illegal-action` when no member has begun, or the member is final. With
   *   `endsIfNone`, the rollout ends instead
   */
  rollback(
    cluster: ClusterRun,
    given: {
      readonly member: string | null;
      readonly reason: string;
      readonly endsIfNone?: boolean;
    },
    options?: OperationOptions,
  ): Promise<Accepted> {
    const { member } = given;
    const decides = { kind: 'rollback', ...(member !== null && { member }) } as const;
    return this.#update(cluster, 'rollback', { options, extra: given, decides });
  }

  /** Finalizes all members in their soak. @throws `rollout.illegal-action` if there are none */
  finalize(cluster: ClusterRun, options?: FinalizeOptions): Promise<Accepted> {
    const extra = { only: options?.only };
    return this.#update(cluster, 'complete', { options, extra, decides: { kind: 'finalize' } });
  }

  /** Ends the rollout; its members' migrations continue independently. */
  abandon(cluster: ClusterRun, reason: string, options?: OperationOptions): Promise<Accepted> {
    return this.#update(cluster, 'abandon', { options, extra: { reason } });
  }

  /**
   * Lists the cluster rollouts that Temporal knows, running ones first. The list lags by a moment.
   */
  async list(options: { readonly limit: number }): Promise<ClusterListing[]> {
    return allOf(options.limit, (request) => this.page(request));
  }

  /** Returns one page of the list. `next` is Temporal's page token, or null at the end. */
  async page(request: RunPageRequest): Promise<Page<ClusterListing>> {
    const of = { type: 'migrateCluster', prefix: workflowIdPrefix, ...request };
    return listedPage(this.#client, of, nameOf);
  }

  /**
   * Builds the rollout from a request. It loads the schemas and storage families on demand, because
   * only a start or a plan needs them.
   */
  async #inputOf(request: ClusterRolloutRequest): Promise<ClusterRollout> {
    const { clusterRollout } = await import('../rollout-request.ts');
    return clusterRollout(request, this.#calls.identity);
  }

  #update(
    cluster: ClusterRun,
    name: string,
    given: {
      readonly options: OperationOptions | undefined;
      readonly extra?: Readonly<Record<string, unknown>>;
      readonly decides?: Decides;
    },
  ): Promise<Accepted> {
    const subject = clusterSubject(cluster);
    const notRunning = async () => notRunningError(name, subject, await this.status(cluster));
    const { options, extra = {}, decides } = given;
    return this.#calls.update(subject, { name, options, extra, decides, notRunning });
  }
}

function nameOf({ workflowId, memo }: Run) {
  return { cluster: workflowId.slice(workflowIdPrefix.length), rolloutId: memo('rolloutId') };
}
