/** Plans, starts, watches and steers clusters' rollouts through the HTTP API. */
import type { Override } from '../../core/migration/overrides.ts';
import type { ClusterPlan } from '../../workflows/cluster/plan-cluster.ts';
import type { Accepted, MigrateClusterResult } from '../../workflows/messages.ts';
import type { Clusters } from '../control-plane.ts';
import type { ClusterRolloutRequest } from '../rollout-request.ts';
import type {
  ClusterListing,
  ClusterReportSeen,
  StartedRollout,
} from '../temporal/cluster-client.ts';
import type { SkipOptions } from '../temporal/cluster-client.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';
import type { WatchOptions } from '../watch-runs.ts';
import { ApiConnection, keyHeader, type ApiPlace } from './api-connection.ts';
import { finalStatus } from './final-status.ts';
import type { components } from './gen/paths.ts';

/**
 * A request to roll out a cluster through the API. The members always come from the current
 * inventory, whatever is passed.
 */
export type PresentClusterRollout = Omit<ClusterRolloutRequest, 'members'> &
  Partial<Pick<ClusterRolloutRequest, 'members'>>;

type StartCluster = components['schemas']['StartClusterInput'];

export class HttpClusterClient implements Clusters {
  readonly #api: ApiConnection;

  constructor(place: ApiPlace) {
    this.#api = new ApiConnection(place);
  }

  async start(request: PresentClusterRollout): Promise<StartedRollout> {
    const asked = this.#api.calls.POST('/v1/clusters', {
      params: { header: keyHeader() },
      body: bodyOf(request),
    });
    return (await this.#api.done(asked)) as StartedRollout;
  }

  async plan(request: PresentClusterRollout): Promise<ClusterPlan> {
    const asked = this.#api.calls.POST('/v1/clusters', {
      params: { header: keyHeader(), query: { dryRun: 'true' } },
      body: bodyOf(request),
    });
    return (await this.#api.done(asked)) as ClusterPlan;
  }

  async status(cluster: string): Promise<ClusterReportSeen> {
    const params = { path: { cluster } };
    const asked = this.#api.calls.GET('/v1/clusters/{cluster}', { params });
    // Fields that a workflow of an earlier release omits may be missing, as with a direct query.
    return (await this.#api.answered(asked)) as ClusterReportSeen;
  }

  /** Yields the rollout's state whenever the server sees a change. It ignores `intervalMs`. */
  watch(cluster: string, { signal }: WatchOptions = {}): AsyncGenerator<ClusterReportSeen> {
    return this.#api.events(`/v1/clusters/${cluster}/events`, signal);
  }

  /** Waits for the end of the rollout. @throws `run.failed`, `run.interrupted` */
  async result(cluster: string): Promise<Omit<MigrateClusterResult, 'reason'>> {
    const run = { status: () => this.status(cluster), watch: () => this.watch(cluster) };
    const { outcome, members } = await finalStatus(`cluster ${cluster}`, run);
    const stages = Object.fromEntries(members.map(({ member, stage }) => [member, stage]));
    return { outcome, members: stages };
  }

  async list({ limit }: { readonly limit: number }): Promise<ClusterListing[]> {
    return this.#api.listed(limit, (query) =>
      this.#api.calls.GET('/v1/clusters', { params: { query } }),
    );
  }

  pause(cluster: string, options?: OperationOptions): Promise<Accepted> {
    return this.#api.steer('/v1/clusters/{cluster}/pause', { path: { cluster }, options });
  }

  allow(
    cluster: string,
    allow: readonly Override[],
    options?: OperationOptions,
  ): Promise<Accepted> {
    return this.#api.steer('/v1/clusters/{cluster}/allow', {
      path: { cluster },
      body: { allow: [...allow] },
      options,
    });
  }

  resume(cluster: string, options?: OperationOptions): Promise<Accepted> {
    return this.#api.steer('/v1/clusters/{cluster}/resume', { path: { cluster }, options });
  }

  approve(cluster: string, options?: OperationOptions): Promise<Accepted> {
    return this.#api.steer('/v1/clusters/{cluster}/approve', { path: { cluster }, options });
  }

  throttle(
    cluster: string,
    bytesPerSecond: number | null,
    options?: OperationOptions,
  ): Promise<Accepted> {
    const body = { bytesPerSecond };
    return this.#api.steer('/v1/clusters/{cluster}/throttle', { path: { cluster }, body, options });
  }

  skip(cluster: string, member: string, options?: SkipOptions): Promise<Accepted> {
    const body = { member, ...(options?.departed && { departed: true }) };
    return this.#api.steer('/v1/clusters/{cluster}/skip', { path: { cluster }, body, options });
  }

  rollback(
    cluster: string,
    given: { readonly member: string | null; readonly reason: string },
    options?: OperationOptions,
  ): Promise<Accepted> {
    const body = given;
    return this.#api.steer('/v1/clusters/{cluster}/rollback', { path: { cluster }, body, options });
  }

  finalize(cluster: string, options?: OperationOptions): Promise<Accepted> {
    // The API of every release has this route.
    return this.#api.steer('/v1/clusters/{cluster}/complete', { path: { cluster }, options });
  }

  /** An alias of {@link finalize}. */
  complete(cluster: string, options?: OperationOptions): Promise<Accepted> {
    return this.finalize(cluster, options);
  }

  abandon(cluster: string, reason: string, options?: OperationOptions): Promise<Accepted> {
    const body = { reason };
    return this.#api.steer('/v1/clusters/{cluster}/abandon', { path: { cluster }, body, options });
  }
}

/** Builds the body of a start or plan. The server fills in the policy's defaults. */
function bodyOf({ cluster, rolloutId, policy }: PresentClusterRollout): StartCluster {
  return { cluster, ...(rolloutId !== undefined && { rolloutId }), policy } as StartCluster;
}
