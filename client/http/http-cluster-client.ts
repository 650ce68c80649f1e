/** Plans, starts, watches and steers clusters' rollouts through the HTTP API. */
import type { ResultOptions } from '../awaited-resume.ts';
import type { FinalReport } from '../../schemas/http/report.ts';
import type { ClusterPlan } from '../../workflows/cluster/plan-cluster.ts';
import type { MigrateClusterResult } from '../../workflows/messages.ts';
import type { ClusterRolloutRequest } from '../rollout-request.ts';
import type {
  ClusterListing,
  ClusterReportSeen,
  StartedRollout,
} from '../temporal/cluster-client.ts';
import { clusterSubject, type CallOptions, type ClusterRun } from '../run-names.ts';
import { clusterRequests } from '../steering-requests.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';
import type { WatchOptions } from '../watch-runs.ts';
import { ApiConnection, type ApiPlace } from './api-connection.ts';
import type { components } from './gen/paths.ts';
import { HttpRuns } from './http-runs.ts';
import { steeringClass, type SteeringClass } from './http-steering.ts';

/**
 * A request to roll out a cluster through the API. The members always come from the current
 * inventory, whatever is passed.
 */
export type PresentClusterRollout = Omit<ClusterRolloutRequest, 'members'> &
  Partial<Pick<ClusterRolloutRequest, 'members'>>;

type StartCluster = components['schemas']['StartClusterInput'];

const route = '/v1/clusters/{cluster}';

const Steering: SteeringClass<typeof clusterRequests, ClusterRun> = steeringClass(
  clusterRequests,
  route,
  clusterSubject,
);

export class HttpClusterClient extends Steering {
  readonly #api: ApiConnection;
  readonly #runs: HttpRuns<ClusterReportSeen, MigrateClusterResult>;

  constructor(place: ApiPlace) {
    const api = new ApiConnection(place);
    super(api);
    this.#api = api;
    this.#runs = new HttpRuns(api, route);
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

  /**
   * Reads the report of the given run, or else of the last run that has ended.
   * @throws `report.not-found`
   */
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
}

/** Builds the body of a start or plan. The server fills in the policy's defaults. */
function bodyOf({ cluster, rolloutId, policy }: PresentClusterRollout): StartCluster {
  return { cluster, ...(rolloutId !== undefined && { rolloutId }), policy } as StartCluster;
}
