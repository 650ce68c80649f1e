/**
 * The control plane behind the HTTP API. The server determines the caller and the machines itself.
 */
import pLimit from 'p-limit';

import type { HostedReplica } from '../../activities/contract.ts';
import type { AuditLine } from '../../control/audit/audit-chain.ts';
import type { AuditFilter } from '../../control/audit/audit-table.ts';
import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import type { Selection } from '../../control/rollouts/rollout-input.ts';
import type { Losses } from '../../core/view/inventory-losses.ts';
import { assert, fail } from '../../core/errors.ts';
import { withFreezes, type WithFreezes } from '../../core/migration/freezes.ts';
import type { Applied } from '../../schemas/http/apply.ts';
import type { Inventory } from '../../schemas/inventory.ts';
import type { Asked } from '../../workflows/questions/read-machines.ts';
import type { ScheduleSource } from '../control-plane.ts';
import type { CallOptions } from '../run-names.ts';
import type { StartedFleet } from '../temporal/fleet-client.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';
import { ApiConnection, type ApiPlace } from './api-connection.ts';
import type { components } from './gen/paths.ts';
import { HttpClusterClient, type PresentClusterRollout } from './http-cluster-client.ts';
import { HttpFleetClient } from './http-fleet-client.ts';
import { HttpFreezeClient } from './http-freeze-client.ts';
import { HttpMigrationClient } from './http-migration-client.ts';
import { HttpScheduleClient, type CreateScheduleRequest } from './http-schedule-client.ts';

/** How many machines are asked for their replicas at once. */
const askedAtOnce = 8;

interface ApplyOptions extends OperationOptions {
  readonly dryRun?: boolean;
  /** Also deletes what an earlier apply has declared, and this file no longer declares. */
  readonly prune?: boolean;
  /** Prunes even if the file declares no schedule, or no cluster. */
  readonly allowEmpty?: boolean;
  /** The file's name, for messages and the audit log. */
  readonly file?: string;
}

export class HttpControlPlane {
  readonly migrations: HttpMigrationClient;
  readonly clusters: HttpClusterClient;
  readonly fleets: HttpFleetClient;
  readonly schedules: HttpScheduleClient;
  readonly freezes: HttpFreezeClient;
  readonly #api: ApiConnection;

  constructor(place: ApiPlace) {
    this.#api = new ApiConnection(place);
    this.migrations = new HttpMigrationClient(place);
    this.clusters = new HttpClusterClient(place);
    this.fleets = new HttpFleetClient(place);
    this.schedules = new HttpScheduleClient(place);
    this.freezes = new HttpFreezeClient(place);
  }

  /** Connects as the commands do, by `QUORUMSHIFT_API` and `QUORUMSHIFT_API_TOKEN`. */
  static fromEnvironment(options?: Pick<ApiPlace, 'retryMs'>): HttpControlPlane {
    const { QUORUMSHIFT_API: url = '', QUORUMSHIFT_API_TOKEN: token = '' } = process.env;
    if (!URL.canParse(url) || !/^https?:/.test(url)) {
      const reason = 'set QUORUMSHIFT_API to the API’s URL, such as http://127.0.0.1:8240';
      throw fail('usage.invalid', { reason });
    }
    return new HttpControlPlane({ ...options, url, ...(token !== '' && { token }) });
  }

  async inventory(options?: CallOptions): Promise<DeclaredInventory> {
    return (await this.presentInventory(options)).inventory;
  }

  /** Returns each cluster's health as it was last checked. Clusters with problems come first. */
  async fleetHealth(options?: CallOptions): Promise<components['schemas']['ClusterHealth'][]> {
    const asked = this.#api.read(
      ({ GET }, signal) => GET('/v1/cluster-health', { signal }),
      options,
    );
    return (await asked).clusters;
  }

  /** Lists the interrupted rollouts, and the migrations that have no workflow. */
  orphans(options?: CallOptions): Promise<components['schemas']['Orphans']> {
    return this.#api.read(({ GET }, signal) => GET('/v1/orphans', { signal }), options);
  }

  /**
   * Makes the inventory, the schedules and the freezes match a fleet's file, which is given as its
   * text or as an object. Requires a token of role `admin`, or `view` for a dry run.
   * @throws `apply.invalid`, with nothing changed; `apply.failed`; `apply.busy`
   */
  async apply(
    declared: string | object,
    { dryRun = false, prune = false, allowEmpty = false, file, ...options }: ApplyOptions = {},
  ): Promise<Applied> {
    const content = typeof declared === 'string' ? declared : JSON.stringify(declared, null, 2);
    const body = { content, ...(file !== undefined && { file }) };
    const query = {
      dryRun: `${dryRun}`,
      prune: `${prune}`,
      ...(allowEmpty && { allowEmpty: 'true' as const }),
    } as const;
    return this.#api.change(
      ({ POST }, header, signal) => POST('/v1/apply', { params: { header, query }, body, signal }),
      options,
    );
  }

  /** Reads the stored inventory with its ETag, for {@link putInventory}. */
  async presentInventory(options?: CallOptions): Promise<{
    readonly inventory: DeclaredInventory;
    readonly etag: string;
  }> {
    let etag = '';
    const { inventory } = await this.#api.read(async ({ GET }, signal) => {
      const answer = await GET('/v1/inventory', { signal });
      etag = answer.response.headers.get('etag') ?? '';
      return answer;
    }, options);
    return { inventory, etag };
  }

  /**
   * Makes this the current inventory. Requires a token of role `admin`.
   * @throws `inventory.changed` when `ifMatch` is given and another inventory is current;
   *   `inventory.loss` for a cluster that `remove` or `unfreeze` would have to name
   */
  async putInventory(
    inventory: Inventory,
    {
      dryRun,
      ifMatch,
      remove = [],
      unfreeze = [],
      ...options
    }: OperationOptions & Partial<Losses> & { readonly dryRun: boolean; readonly ifMatch?: string },
  ): Promise<PutInventory> {
    const query = {
      dryRun: `${dryRun}` as const,
      ...(remove.length > 0 && { remove: remove.join() }),
      ...(unfreeze.length > 0 && { unfreeze: unfreeze.join() }),
    };
    const condition = ifMatch !== undefined && { 'if-match': ifMatch };
    return this.#api.change(
      ({ PUT }, header, signal) =>
        PUT('/v1/inventory', {
          params: { header: { ...header, ...condition }, query },
          body: inventory,
          signal,
        }),
      options,
    );
  }

  /**
   * Compares the current inventory with the machines' reports. Requires a token of role `operate`.
   */
  async compareInventory(options?: CallOptions): Promise<CompareInventory> {
    return this.#api.change(
      ({ POST }, header, signal) =>
        POST('/v1/inventory/comparisons', { params: { header }, body: {}, signal }),
      options,
    );
  }

  /**
   * Writes the locations that the machines report into the current inventory. Requires a token of
   * role `admin`.
   */
  async updateInventory(
    { clusters, labels }: Selection,
    { dryRun, ...options }: OperationOptions & { readonly dryRun: boolean },
  ): Promise<UpdateInventory> {
    const query = { dryRun: dryRun ? 'true' : 'false' } as const;
    const selection = { ...(clusters && { clusters: [...clusters] }), ...(labels && { labels }) };
    const body = { selection };
    return this.#api.change(
      ({ POST }, header, signal) =>
        POST('/v1/inventory/updates', { params: { header, query }, body, signal }),
      options,
    );
  }

  /** All replicas of each machine, in the order of `hosts`. */
  replicas(
    hosts: readonly string[],
    options?: CallOptions,
  ): Promise<Asked<readonly HostedReplica[]>[]> {
    return pLimit(askedAtOnce).map(hosts, async (host) => {
      const { replicas, problem } = await this.#api.read(
        ({ GET }, signal) => GET('/v1/hosts/{host}', { params: { path: { host } }, signal }),
        options,
      );
      if (replicas !== null) return { host, answer: replicas, problem: null };
      return { host, answer: null, problem: problem ?? 'its agent did not answer' };
    });
  }

  /** Lines of the audit log, newest first. */
  async auditLines(
    filter: AuditFilter,
    limit: number,
    options?: CallOptions,
  ): Promise<AuditLine[]> {
    return this.#api.listed(
      limit,
      (page, signal) =>
        this.#api.calls.GET('/v1/audit', { params: { query: { ...filter, ...page } }, signal }),
      options,
    );
  }

  async startFleet(
    fleet: string,
    rollouts: readonly PresentClusterRollout[],
    options?: OperationOptions,
  ): Promise<StartedFleet & { readonly snapshot: string }> {
    return this.fleets.start(startOf(fleet, rollouts), options);
  }

  async checkFleet(
    fleet: string,
    rollouts: readonly PresentClusterRollout[],
    options?: CallOptions,
  ): Promise<WithFreezes | void> {
    const query = { dryRun: 'true' } as const;
    const body = startOf(fleet, rollouts);
    const plan = await this.#api.change(
      ({ POST }, header, signal) => POST('/v1/fleets', { params: { header, query }, body, signal }),
      options,
    );
    return withFreezes('waves' in plan ? plan.freezes : []);
  }

  async createSchedule(
    given: Omit<CreateScheduleRequest, 'policy' | 'selection'>,
    rollouts: readonly PresentClusterRollout[],
    source?: ScheduleSource,
    options?: OperationOptions,
  ): Promise<void> {
    const { policy } = firstOf(rollouts);
    const selection = (source?.isFromFile === false ? source.selection : selectionOf(rollouts)) as {
      clusters?: string[];
    };
    await this.schedules.create({ ...given, policy, selection }, options);
  }
}

type CompareInventory = NonNullable<components['schemas']['CompareInventoryOperation']['result']>;
type UpdateInventory = NonNullable<components['schemas']['UpdateInventoryOperation']['result']>;
type StartFleet = components['schemas']['StartFleetInput'];
type PutInventory = NonNullable<components['schemas']['PutInventoryOperation']['result']>;

function startOf(fleet: string, rollouts: readonly PresentClusterRollout[]): StartFleet {
  const { rolloutId, policy } = firstOf(rollouts);
  const id = rolloutId !== undefined && { rolloutId };
  // The server fills in the policy's defaults.
  return { fleet, ...id, policy, selection: selectionOf(rollouts) } as StartFleet;
}

function firstOf<Rollout>(rollouts: readonly Rollout[]): Rollout {
  const [first] = rollouts;
  assert(first !== undefined, 'a rollout is of one cluster or more');
  return first;
}

function selectionOf(rollouts: readonly PresentClusterRollout[]): { clusters: string[] } {
  return { clusters: rollouts.map(({ cluster }) => cluster) };
}
