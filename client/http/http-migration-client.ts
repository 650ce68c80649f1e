/** Starts, watches and steers migrations through the HTTP API. */
import type { ProofName } from '../../activities/contract.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import type { Override } from '../../core/migration/overrides.ts';
import type { Accepted, MigrateReplicaResult } from '../../workflows/messages.ts';
import type { PlanAnswer } from '../../workflows/replica/plan-replica.ts';
import type { MigrationRequest } from '../migration-request.ts';
import type {
  AcceptedLoss,
  MigrationListing,
  MigrationReport,
  Migrations,
  StartedMigration,
} from '../migrations.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';
import type { WatchOptions } from '../watch-runs.ts';
import { ApiConnection, keyHeader, type ApiPlace } from './api-connection.ts';
import { finalStatus } from './final-status.ts';
import type { components } from './gen/paths.ts';

type StartMigration = components['schemas']['StartMigrationInput'];

export class HttpMigrationClient implements Migrations {
  readonly #api: ApiConnection;

  constructor(place: ApiPlace) {
    this.#api = new ApiConnection(place);
  }

  async start(request: MigrationRequest, options?: OperationOptions): Promise<StartedMigration> {
    const { calls } = this.#api;
    const params = { header: keyHeader(options) };
    const asked = calls.POST('/v1/migrations', { params, body: bodyOf(request) });
    return (await this.#api.done(asked)) as StartedMigration;
  }

  /**
   * Continues the migration in the machine's record with a new workflow, unless one is running.
   * @param options.host the replica's machine; by default from its last workflow, or the inventory
   */
  async resumeFromRecord(
    path: ReplicaName,
    { host, ...options }: OperationOptions & { readonly host?: string } = {},
  ): Promise<StartedMigration> {
    const params = { path, header: keyHeader(options) };
    const body = host === undefined ? {} : { host };
    const resource = '/v1/migrations/{cluster}/{member}/resume-from-record';
    return this.#api.done(this.#api.calls.POST(resource, { params, body }));
  }

  async plan(request: MigrationRequest): Promise<PlanAnswer> {
    const params = { header: keyHeader() };
    const { calls } = this.#api;
    return this.#api.done(calls.POST('/v1/plans', { params, body: bodyOf(request) }));
  }

  async status(replica: ReplicaName): Promise<MigrationReport> {
    const params = { path: replica };
    const { calls } = this.#api;
    return this.#api.answered(calls.GET('/v1/migrations/{cluster}/{member}', { params }));
  }

  /** Yields the migration's state whenever the server sees a change. It ignores `intervalMs`. */
  watch(replica: ReplicaName, { signal }: WatchOptions = {}): AsyncGenerator<MigrationReport> {
    return this.#api.events(`/v1/migrations/${replicaText(replica)}/events`, signal);
  }

  /** Waits for the end of the migration. @throws `run.failed`, `run.interrupted` */
  async result(replica: ReplicaName): Promise<MigrateReplicaResult> {
    const run = { status: () => this.status(replica), watch: () => this.watch(replica) };
    const { outcome, reason = null } = await finalStatus(replicaText(replica), run);
    return { outcome, reason };
  }

  async list({ limit }: { readonly limit: number }): Promise<MigrationListing[]> {
    return this.#api.listed(limit, (query) =>
      this.#api.calls.GET('/v1/migrations', { params: { query } }),
    );
  }

  pause(path: ReplicaName, options?: OperationOptions): Promise<Accepted> {
    return this.#api.steer('/v1/migrations/{cluster}/{member}/pause', { path, options });
  }

  allow(
    replica: ReplicaName,
    allow: readonly Override[],
    options?: OperationOptions,
  ): Promise<Accepted> {
    return this.#api.steer('/v1/migrations/{cluster}/{member}/allow', {
      path: replica,
      body: { allow: [...allow] },
      options,
    });
  }

  resume(path: ReplicaName, options?: OperationOptions): Promise<Accepted> {
    return this.#api.steer('/v1/migrations/{cluster}/{member}/resume', { path, options });
  }

  approve(path: ReplicaName, proof: ProofName, options?: OperationOptions): Promise<Accepted> {
    const body = { proof: { ...proof } };
    return this.#api.steer('/v1/migrations/{cluster}/{member}/approve', { path, body, options });
  }

  throttle(
    path: ReplicaName,
    bytesPerSecond: number | null,
    options?: OperationOptions,
  ): Promise<Accepted> {
    const body = { bytesPerSecond };
    return this.#api.steer('/v1/migrations/{cluster}/{member}/throttle', { path, body, options });
  }

  rollback(path: ReplicaName, reason: string, options?: OperationOptions): Promise<Accepted> {
    const body = { reason };
    return this.#api.steer('/v1/migrations/{cluster}/{member}/rollback', { path, body, options });
  }

  cancelRollback(path: ReplicaName, reason: string, options?: OperationOptions): Promise<Accepted> {
    const body = { reason };
    const resource = '/v1/migrations/{cluster}/{member}/cancel-rollback';
    return this.#api.steer(resource, { path, body, options });
  }

  accept(path: ReplicaName, body: AcceptedLoss, options?: OperationOptions): Promise<Accepted> {
    return this.#api.steer('/v1/migrations/{cluster}/{member}/accept', { path, body, options });
  }

  finalize(path: ReplicaName, options?: OperationOptions): Promise<Accepted> {
    // The API of every release has this route.
    return this.#api.steer('/v1/migrations/{cluster}/{member}/complete', { path, options });
  }

  /** An alias of {@link finalize}. */
  complete(path: ReplicaName, options?: OperationOptions): Promise<Accepted> {
    return this.finalize(path, options);
  }

  abandon(path: ReplicaName, reason: string, options?: OperationOptions): Promise<Accepted> {
    const body = { reason };
    return this.#api.steer('/v1/migrations/{cluster}/{member}/abandon', { path, body, options });
  }
}

/**
 * Builds the body of a start or plan. The server sets the requester and the release itself. It also
 * fills in defaults, although the document's types describe only the completed body.
 */
function bodyOf({
  standalone = null,
  contractVersion: _release,
  requestedBy: _who,
  ...meant
}: MigrationRequest): StartMigration {
  const answers = standalone && { note: standalone.note };
  return { ...meant, standalone: answers } as StartMigration;
}
