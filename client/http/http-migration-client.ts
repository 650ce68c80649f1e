/** Starts, watches and steers migrations through the HTTP API. */
import type { ResultOptions } from '../awaited-resume.ts';
import type { ReplicaName } from '../../core/ids.ts';
import type { FinalReport } from '../../schemas/http/report.ts';
import type { MigrateReplicaResult } from '../../workflows/messages.ts';
import type { PlanAnswer } from '../../workflows/replica/plan-replica.ts';
import type { MigrationRequest } from '../migration-request.ts';
import type {
  MigrationListing,
  MigrationReport,
  Migrations,
  StartedMigration,
} from '../migrations.ts';
import { migrationSubject, type CallOptions, type MigrationRun } from '../run-names.ts';
import { migrationRequests } from '../steering-requests.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';
import type { WatchOptions } from '../watch-runs.ts';
import { ApiConnection, sentOnce, type ApiPlace } from './api-connection.ts';
import type { components } from './gen/paths.ts';
import { HttpRuns } from './http-runs.ts';
import { steeringClass, type SteeringClass } from './http-steering.ts';

type StartMigration = components['schemas']['StartMigrationInput'];

/**
 * The API takes an omitted `host` or `source` from the inventory and the machine's record.
 * A compaction needs no `target`.
 */
export type HttpMigrationRequest = Omit<MigrationRequest, 'host' | 'source' | 'target'> &
  Partial<Pick<MigrationRequest, 'host' | 'source' | 'target'>>;

const route = '/v1/migrations/{cluster}/{member}';

const Steering: SteeringClass<typeof migrationRequests, MigrationRun> = steeringClass(
  migrationRequests,
  route,
  migrationSubject,
);

export class HttpMigrationClient extends Steering implements Migrations {
  readonly #api: ApiConnection;
  readonly #runs: HttpRuns<MigrationReport, MigrateReplicaResult>;

  constructor(place: ApiPlace) {
    const api = new ApiConnection(place);
    super(api);
    this.#api = api;
    this.#runs = new HttpRuns(api, route);
  }

  async start(
    request: HttpMigrationRequest,
    options?: OperationOptions,
  ): Promise<StartedMigration> {
    const asked = this.#api.change(
      ({ POST }, header, signal) =>
        POST('/v1/migrations', { params: { header }, body: bodyOf(request), signal }),
      options,
    );
    return (await asked) as StartedMigration;
  }

  /**
   * Continues the migration in the machine's record with a new workflow, unless one is running.
   * @param options.host the replica's machine; by default from its last workflow, or the inventory
   */
  async resumeFromRecord(
    path: ReplicaName,
    {
      host,
      lift,
      ...options
    }: OperationOptions & {
      readonly host?: string;
      readonly lift?: readonly string[] | undefined;
    } = {},
  ): Promise<StartedMigration> {
    const body = { ...(host !== undefined && { host }), ...(lift && { lift: [...lift] }) };
    const resource = '/v1/migrations/{cluster}/{member}/resume-from-record';
    return this.#api.change(
      ({ POST }, header, signal) => POST(resource, { params: { path, header }, body, signal }),
      { ...options, ...sentOnce },
    );
  }

  async plan(request: HttpMigrationRequest, options?: CallOptions): Promise<PlanAnswer> {
    return this.#api.change(
      ({ POST }, header, signal) =>
        POST('/v1/plans', { params: { header }, body: bodyOf(request), signal }),
      options,
    );
  }

  status(run: MigrationRun, options?: CallOptions): Promise<MigrationReport> {
    return this.#runs.status(migrationSubject(run), options);
  }

  /** Yields the run's state whenever the server sees a change. It ignores `intervalMs`. */
  watch(run: MigrationRun, options?: WatchOptions): AsyncGenerator<MigrationReport> {
    return this.#runs.watch(migrationSubject(run), options);
  }

  /** Waits for the end of the run. @throws `run.failed`, `run.interrupted`, `run.not-found` */
  result(run: MigrationRun, options?: ResultOptions): Promise<MigrateReplicaResult> {
    return this.#runs.result(migrationSubject(run), options);
  }

  /**
   * Reads the report of the given run, or else of the last run that has ended.
   * @throws `report.not-found`
   */
  report(run: MigrationRun, options?: CallOptions): Promise<FinalReport> {
    return this.#runs.report(migrationSubject(run), options);
  }

  list(options: CallOptions & { readonly limit: number }): Promise<MigrationListing[]> {
    return this.#api.listed(
      options.limit,
      (query, signal) => this.#api.calls.GET('/v1/migrations', { params: { query }, signal }),
      options,
    );
  }
}

/**
 * Builds the body of a start or plan. The server sets the requester and the release itself. It also
 * fills in defaults, although the OpenAPI document's types describe only the completed body.
 */
function bodyOf({
  standalone = null,
  contractVersion: _release,
  requestedBy: _who,
  ...meant
}: HttpMigrationRequest): StartMigration {
  const answers = standalone && { note: standalone.note };
  return { ...meant, standalone: answers } as StartMigration;
}
