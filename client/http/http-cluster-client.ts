/** Plans, starts, watches and steers clusters' rollouts through the HTTP API. */
import type { ResultOptions } from '../awaited-resume.ts';
import type { Override } from '../../core/migration/overrides.ts';
import { formOf, type ResumeForm } from '../../core/situation/commands.ts';
import type { FinalReport } from '../../schemas/http/report.ts';
import type { ClusterPlan } from '../../workflows/cluster/plan-cluster.ts';
import type { Accepted, MigrateClusterResult } from '../../workflows/messages.ts';
import type { ClusterRolloutRequest } from '../rollout-request.ts';
import type {
  ClusterListing,
  ClusterReportSeen,
  StartedRollout,
} from '../temporal/cluster-client.ts';
import type { FinalizeOptions, SkipOptions } from '../temporal/cluster-client.ts';
import { clusterSubject, type CallOptions, type ClusterRun } from '../run-names.ts';
import type { OperationOptions, PauseOptions } from '../temporal/workflow-calls.ts';
import type { WatchOptions } from '../watch-runs.ts';
import { ApiConnection, type ApiPlace } from './api-connection.ts';
import type { components } from './gen/paths.ts';
import { HttpRuns } from './http-runs.ts';

/**
 * A request to roll out a cluster through the API. The members always come from the current
 * inventory, whatever is passed.
 */
export type PresentClusterRollout = Omit<ClusterRolloutRequest, 'members'> &
  Partial<Pick<ClusterRolloutRequest, 'members'>>;

type StartCluster = components['schemas']['StartClusterInput'];

export class HttpClusterClient {
  readonly #api: ApiConnection;
  readonly #runs: HttpRuns<ClusterReportSeen, MigrateClusterResult>;

  constructor(place: ApiPlace) {
    this.#api = new ApiConnection(place);
    this.#runs = new HttpRuns(this.#api, '/v1/clusters/{cluster}');
  }

  async start(
    request: PresentClusterRollout,
    options?: OperationOptions & object,
  ): Promise<StartedRollout> {
    const asked = this.#api.change(
      ({ POST }, header, signal) =>
        POST('/v1/clusters', { params: { header }, body: bodyOf(request), signal }),
      options,
    );
    return (await asked) as StartedRollout;
  }

  async plan(request: PresentClusterRollout, options?: CallOptions & object): Promise<ClusterPlan> {
    const query = { dryRun: 'true' } as const;
    const asked = this.#api.change(
      ({ POST }, header, signal) =>
        POST('/v1/clusters', { params: { header, query }, body: bodyOf(request), signal }),
      options,
    );
    return (await asked) as ClusterPlan;
  }

  status(run: ClusterRun, options?: CallOptions): Promise<ClusterReportSeen> {
    return this.#runs.status(clusterSubject(run), options);
  }

  /** Yields the run's state whenever the server sees a change. It ignores `intervalMs`. */
  watch(run: ClusterRun, options?: WatchOptions): AsyncGenerator<ClusterReportSeen> {
    return this.#runs.watch(clusterSubject(run), options);
  }

  /** Waits for the end of the run. @throws `run.failed`, `run.interrupted`, `run.not-found` */
  result(run: ClusterRun, options?: ResultOptions): Promise<MigrateClusterResult> {
    return this.#runs.result(clusterSubject(run), options);
  }

  /** Reads the report of the last run that has ended, or of this one. @throws `report.not-found` */
  report(run: ClusterRun, options?: CallOptions): Promise<FinalReport> {
    return this.#runs.report(clusterSubject(run), options);
  }

  list(options: CallOptions & { readonly limit: number }): Promise<ClusterListing[]> {
    return this.#api.listed(
      options.limit,
      (query, signal) => this.#api.calls.GET('/v1/clusters', { params: { query }, signal }),
      options,
    );
  }

  pause(run: ClusterRun, options?: PauseOptions): Promise<Accepted> {
    const body = options?.reason === undefined ? {} : { reason: options.reason };
    return this.#api.steer('/v1/clusters/{cluster}/pause', {
      ...clusterSubject(run),
      body,
      options,
    });
  }

  passGate(
    run: ClusterRun,
    pass: { readonly gate: string; readonly reason: string },
    options?: OperationOptions,
  ): Promise<Accepted> {
    return this.#api.steer('/v1/clusters/{cluster}/pass-gate', {
      ...clusterSubject(run),
      body: pass,
      options,
    });
  }

  allow(
    run: ClusterRun,
    allow: readonly Override[],
    options?: OperationOptions,
  ): Promise<Accepted> {
    return this.#api.steer('/v1/clusters/{cluster}/allow', {
      ...clusterSubject(run),
      body: { allow: [...allow] },
      options,
    });
  }

  resume(run: ClusterRun, options?: OperationOptions & ResumeForm): Promise<Accepted> {
    return this.#api.steer('/v1/clusters/{cluster}/resume', {
      ...clusterSubject(run),
      body: formOf(options),
      options,
    });
  }

  approve(run: ClusterRun, options?: OperationOptions): Promise<Accepted> {
    return this.#api.steer('/v1/clusters/{cluster}/approve', { ...clusterSubject(run), options });
  }

  throttle(
    run: ClusterRun,
    bytesPerSecond: number | null,
    options?: OperationOptions,
  ): Promise<Accepted> {
    const body = { bytesPerSecond };
    return this.#api.steer('/v1/clusters/{cluster}/throttle', {
      ...clusterSubject(run),
      body,
      options,
    });
  }

  skip(run: ClusterRun, member: string, options?: SkipOptions): Promise<Accepted> {
    const body = { member, ...(options?.departed && { departed: true }) };
    return this.#api.steer('/v1/clusters/{cluster}/skip', {
      ...clusterSubject(run),
      body,
      options,
    });
  }

  rollback(
    run: ClusterRun,
    given: { readonly member: string | null; readonly reason: string },
    options?: OperationOptions,
  ): Promise<Accepted> {
    const body = given;
    return this.#api.steer('/v1/clusters/{cluster}/rollback', {
      ...clusterSubject(run),
      body,
      options,
    });
  }

  finalize(run: ClusterRun, options?: FinalizeOptions): Promise<Accepted> {
    const body = { ...(options?.only && { only: [...options.only] }) };
    return this.#api.steer('/v1/clusters/{cluster}/finalize', {
      ...clusterSubject(run),
      body,
      options,
    });
  }

  abandon(run: ClusterRun, reason: string, options?: OperationOptions): Promise<Accepted> {
    const body = { reason };
    return this.#api.steer('/v1/clusters/{cluster}/abandon', {
      ...clusterSubject(run),
      body,
      options,
    });
  }
}

/** Builds the body of a start or plan. The server fills in the policy's defaults. */
function bodyOf({ cluster, rolloutId, policy }: PresentClusterRollout): StartCluster {
  return { cluster, ...(rolloutId !== undefined && { rolloutId }), policy } as StartCluster;
}
