/**
 * Starts, watches and steers rollouts of fleets. A second start with the same rollout id finds the
 * first rollout. If its workflow was terminated or abandoned, the start continues the rollout.
 */
import type { Client } from '@temporalio/client';

import { fail } from '../../core/errors.ts';
import { controlTaskQueue, fleetWorkflowId, isName } from '../../core/ids.ts';
import { strictTerms, type Override } from '../../core/migration/overrides.ts';
import type { Signed } from '../../core/signed-orders.ts';
import { listText } from '../../core/situation/sentences.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { rolloutIdSchema } from '../../schemas/names.ts';
import type { migrateFleet } from '../../workflows/fleet/workflow.ts';
import type { Accepted, FleetStatus, MigrateFleetResult } from '../../workflows/messages.ts';
import { awaitedResult, type ResultOptions } from '../awaited-resume.ts';
import { requireNotAbandoned } from '../resume/abandoned-run.ts';
import { resumeRunning } from '../resume/resume-run.ts';
import { requireSameFleet } from '../resume/same-input.ts';
import type { FleetStart } from '../rollout-request.ts';
import { fleetSubject, idIn, type CallOptions, type FleetRun } from '../run-names.ts';
import { watchRuns, type WatchOptions } from '../watch-runs.ts';
import type { FinalizeOptions } from './cluster-client.ts';
import { Holds } from './holds.ts';
import { Interruptions, type ResumeOptions } from './interruptions.ts';
import { MachineClient } from './machine-client.ts';
import { notRunningError, rolloutStanding } from './rollout-runs.ts';
import {
  allOf,
  listedPage,
  type ListedRun,
  type Page,
  type Run,
  type RunPageRequest,
} from './run-page.ts';
import { runResult } from './run-result.ts';
import { SearchAttributes } from './search-attributes.ts';
import {
  controlUnreachable,
  WorkflowCalls,
  type ClientOptions,
  type Decides,
  type OperationOptions,
  type PauseOptions,
  type RunReport,
} from './workflow-calls.ts';

const workflowIdPrefix = fleetWorkflowId('');

export interface StartedFleet {
  readonly fleet: string;
  readonly rolloutId: string;
  readonly workflowId: string;
  /**
   * Whether this call has started the rollout. False when this rollout had been started before, and
   * is running or has ended.
   */
  readonly fresh: boolean;
}

/** A fleet rollout's externally visible state, available even if its workflow does not respond. */
export interface FleetReport extends RunReport<FleetStatus> {
  readonly fleet: string;
  readonly rolloutId: string | null;
}

export interface FleetListing extends ListedRun {
  readonly fleet: string;
  readonly rolloutId: string | null;
}

export interface ApproveOptions extends OperationOptions {
  /** The request is refused unless the wave of this name waits. */
  readonly wave?: string | undefined;
}

export class FleetClient {
  readonly #client: Client;
  readonly #calls: WorkflowCalls;
  readonly #holds: Holds;
  readonly #interruptions: Interruptions;
  readonly #searchAttributes: SearchAttributes;

  constructor(options: ClientOptions) {
    this.#client = options.client;
    this.#calls = new WorkflowCalls(options);
    this.#holds = new Holds(options, this.#calls.identity);
    this.#interruptions = new Interruptions(options, this.#calls);
    this.#searchAttributes = new SearchAttributes(options.client);
  }

  /**
   * Starts the rollout, or finds the one with the same id and pinned configuration.
   * @throws `usage.invalid`; `rollout.conflict` when the id was used with another configuration;
   *   `rollout.illegal-action` when another rollout of the fleet runs; `agent.duplicate`
   */
  async start(request: FleetStart): Promise<StartedFleet> {
    // Only starting a fleet needs the schemas and storage families, so they are loaded here.
    const { fleetRollout } = await import('../rollout-request.ts');
    const given = fleetRollout(request, this.#calls.identity);
    const { fleet, rolloutId, snapshot } = given;
    if (!isName(fleet) || !rolloutIdSchema.safeParse(rolloutId).success) {
      const reason = `"${fleet}" and "${rolloutId}" must be a fleet name (1 to 64 characters) and a rollout id (1 to 20), of letters, digits, "_" and "-"`;
      throw fail('usage.invalid', { reason });
    }
    const workflowId = fleetWorkflowId(fleet);
    const searchAttributes = await this.#searchAttributes.ours();
    const typedSearchAttributes = await this.#searchAttributes.pairs({
      QuorumshiftFleet: fleet,
      QuorumshiftState: 'running',
    });
    const signed = await this.#calls.signed((signer) => {
      if (request.rollouts !== undefined) return signer.fleet(given, request.rollouts);
      throw fail('usage.invalid', { reason: 'the signed start of a fleet needs its "rollouts"' });
    });
    const digest = { name: 'snapshot', value: snapshot };
    const fresh = await this.#calls.startOnce(workflowId, {
      isSame: async (run) => {
        const standing = rolloutStanding(run, { ...fleetSubject(fleet), rolloutId, digest });
        if (standing !== 'closed') return standing === 'open';
        // A rollout that failed or was terminated continues. The start refuses an abandoned
        // rollout.
        if (run.status.name !== 'COMPLETED') return false;
        return (await this.result(given)).outcome !== 'abandoned';
      },
      start: async () => {
        const action = `start the rollout of fleet ${fleet}`;
        const { rollouts = [] } = request;
        if (request.rolloutId !== undefined) {
          const { sources } = this.#interruptions;
          await requireSameFleet(sources, { ...given, rollouts });
          await requireNotAbandoned(sources, { workflowId, id: rolloutId });
        }
        await new MachineClient(this.#client).requireOneAgent(request.hosts ?? [], action);
        await this.#client.workflow.start<typeof migrateFleet>('migrateFleet', {
          workflowId,
          taskQueue: controlTaskQueue,
          args: [{ ...given, searchAttributes, site: strictTerms, ...signed }],
          memo: { rolloutId, snapshot },
          typedSearchAttributes,
          workflowIdConflictPolicy: 'FAIL',
          workflowIdReusePolicy: 'ALLOW_DUPLICATE',
        });
      },
    });
    if (!fresh) await this.#calls.signAgain(workflowId, signed);
    return { fleet, rolloutId, workflowId, fresh };
  }

  /** Reports the state of a rollout, also of an interrupted one. @throws `rollout.not-found` */
  status(fleet: FleetRun, options?: CallOptions): Promise<FleetReport> {
    const subject = fleetSubject(fleet);
    return this.#interruptions.report(subject, {
      read: () => this.#workflowStatus(fleet, options),
      accounts: ({ status }) => status?.accounts,
      lost: ({ id, ...report }) => ({ ...subject.path, rolloutId: id, ...report }),
    });
  }

  async #workflowStatus(fleet: FleetRun, options?: CallOptions): Promise<FleetReport> {
    const subject = fleetSubject(fleet);
    const { description, report } = await this.#calls.reportOf<FleetStatus>(
      subject,
      'fleetStatus',
      options,
    );
    return { ...subject.path, rolloutId: idIn(description.memo), ...report };
  }

  /** Reports until the rollout has ended, once every `intervalMs`. */
  watch(fleet: FleetRun, options?: WatchOptions): AsyncGenerator<FleetReport> {
    return watchRuns<FleetReport>((last) => this.status(last ?? fleet), options);
  }

  /** Waits for the end of the rollout. @throws `run.failed`, `run.interrupted` */
  result(fleet: FleetRun, options: ResultOptions = {}): Promise<MigrateFleetResult> {
    const subject = fleetSubject(fleet);
    return awaitedResult(subject, options, {
      result: (run) => runResult(this.#client, run, options),
      latest: () => this.status(subject.path.fleet, options),
    });
  }

  /** @throws `hold.kept`, `hold.not-on-machine` if only the control store has the pause so far */
  pause(fleet: FleetRun, options?: PauseOptions): Promise<Accepted> {
    return this.#holds.request(fleetSubject(fleet), { kind: 'paused', ...options }, (named) =>
      this.#update(fleet, 'pause', named, { reason: options?.reason }),
    );
  }

  /** Lets the run pass one of its gates from now on. @throws `rollout.illegal-action` */
  passGate(
    run: FleetRun,
    pass: { readonly gate: string; readonly reason: string },
    options?: OperationOptions,
  ): Promise<Accepted> {
    return this.#update(run, 'passGate', options, pass);
  }

  /**
   * Overrides these refusals from now on. The request retries nothing, so a resume usually follows.
   */
  allow(
    fleet: FleetRun,
    allow: readonly Override[],
    options?: OperationOptions,
  ): Promise<Accepted> {
    const decides = { kind: 'allow', overrides: allow } as const;
    return this.#update(fleet, 'allow', options, { allow, decides });
  }

  /**
   * Ends a pause or a stop, and retries what failed. An interrupted rollout continues instead, and
   * keeps its pause or stop. `ifInterrupted` and `lift` choose one of the two.
   * @throws `rollout.needs-start`, `run.held`
   */
  async resume(fleet: FleetRun, options: ResumeOptions = {}): Promise<Accepted> {
    const subject = fleetSubject(fleet);
    const { clusters = [], lift, mayUndoAbandon = true } = options;
    if (clusters.length > 0) {
      const reason = `a person has rolled back ${listText(clusters)}`;
      if (!mayUndoAbandon)
        throw fail('auth.revival', { subject: subject.text, reason, actual: 'operate' });
      // Only the running fleet knows of those clusters' rollbacks. This form of resume lifts only
      // the holds that `lift` names.
      const given = { clusters, lift: lift ?? [], decides: { kind: 'resume' } } as const;
      return this.#update(fleet, 'resume', options, given).then(
        ({ accounts: _all, ...done }) => done,
      );
    }
    return (
      (await this.#interruptions.resume(subject, options)) ??
      resumeRunning(
        this.#interruptions.sources,
        subject,
        { ...options, by: this.#calls.identity },
        (form) => this.#update(fleet, 'resume', options, { ...form, decides: { kind: 'resume' } }),
      )
    );
  }

  /**
   * Allows the next wave.
   * @throws `rollout.illegal-action` when no wave waits for an approval
   */
  async approve(fleet: FleetRun, options?: ApproveOptions): Promise<Accepted> {
    const waveName = options?.wave;
    if (this.#calls.signer === null) return this.#update(fleet, 'approve', options, { waveName });
    const report = await this.status(fleet, options);
    if (report.run !== 'running') throw notRunningError('approve', fleetSubject(fleet), report);
    if (report.status === null) throw controlUnreachable('approve', `fleet ${report.fleet}`);
    const decides = { kind: 'approve', wave: report.status.wave } as const;
    return this.#update(report, 'approve', options, { decides, waveName });
  }

  /** Throttles copies and comparisons of each member; null removes the limit. */
  throttle(
    fleet: FleetRun,
    bytesPerSecond: number | null,
    options?: OperationOptions,
  ): Promise<Accepted> {
    return this.#update(fleet, 'throttle', options, { bytesPerSecond });
  }

  /**
   * Emergency stop: nothing starts, and everything in progress pauses, until it is lifted.
   * @throws as {@link pause}
   */
  stop(fleet: FleetRun, reason: string, options?: OperationOptions): Promise<Accepted> {
    return this.#holds.request(
      fleetSubject(fleet),
      { ...options, kind: 'stopped', reason },
      (named) => this.#update(fleet, 'stop', named, { reason }),
    );
  }

  /** Skips a cluster that has not begun or has failed. @throws `rollout.illegal-action` */
  skip(fleet: FleetRun, cluster: string, options?: OperationOptions): Promise<Accepted> {
    return this.#update(fleet, 'skip', options, { cluster });
  }

  /** Rolls back every cluster that is not final, the latest first. Nothing more begins. */
  rollback(fleet: FleetRun, reason: string, options?: OperationOptions): Promise<Accepted> {
    return this.#update(fleet, 'rollback', options, { reason, decides: { kind: 'rollback' } });
  }

  /** Finalizes all clusters in their soak. @throws `rollout.illegal-action` if there are none */
  finalize(fleet: FleetRun, options?: FinalizeOptions): Promise<Accepted> {
    return this.#update(fleet, 'complete', options, {
      only: options?.only,
      decides: { kind: 'finalize' },
    });
  }

  /** Ends the rollout. Clusters that have begun continue, and are steered one by one. */
  abandon(fleet: FleetRun, reason: string, options?: OperationOptions): Promise<Accepted> {
    return this.#update(fleet, 'abandon', options, { reason });
  }

  /**
   * Lists the fleet rollouts that Temporal knows, running ones first. The list lags by a moment.
   */
  async list(options: { readonly limit: number }): Promise<FleetListing[]> {
    return allOf(options.limit, (request) => this.page(request));
  }

  /** Returns one page of the list. `next` is Temporal's page token, or null at the end. */
  async page(request: RunPageRequest): Promise<Page<FleetListing>> {
    const of = { type: 'migrateFleet', prefix: workflowIdPrefix, ...request };
    return listedPage(this.#client, of, nameOf);
  }

  /**
   * Signs the order that lets each run of a schedule migrate these clusters, and returns it as the
   * schedule's `signed` field. The result is empty if the client has no key.
   * @throws `key.unusable`
   */
  signSchedule(fleet: string, rollouts: readonly ClusterRollout[]): Promise<Signed> {
    return this.#calls.signed((signer) => signer.fleet({ fleet, rolloutId: null }, rollouts));
  }

  #update(
    fleet: FleetRun,
    name: string,
    options: OperationOptions | undefined,
    { decides, ...extra }: Readonly<Record<string, unknown>> & { readonly decides?: Decides },
  ): Promise<Accepted> {
    const subject = fleetSubject(fleet);
    const notRunning = async () => notRunningError(name, subject, await this.status(fleet));
    return this.#calls.update(subject, { name, options, extra, decides, notRunning });
  }
}

function nameOf({ workflowId, memo }: Run) {
  return { fleet: workflowId.slice(workflowIdPrefix.length), rolloutId: memo('rolloutId') };
}
