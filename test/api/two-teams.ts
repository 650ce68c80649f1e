/**
 * A control plane with signing, and two teams on one machine. Team a has `orders`, `idle` and
 * `shared`. Team b has `billing`, whose n1 runs in the process of `shared/n1`.
 */
import { randomUUID } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';

import { openControlStore, type ControlStore } from '../../control/store/control-store.ts';
import type { Labels, Role } from '../../core/roles.ts';
import { FleetEnvironment } from '../e2e/fleet/fleet-environment.ts';
import { enforceSigning } from '../e2e/signing/signing-fleet.ts';

/** The headers that identify a caller. */
export type Caller = Readonly<Record<string, string>>;

export interface Answer {
  readonly status: number;
  readonly body: Readonly<Record<string, unknown>>;
}

type Sections = Record<string, Record<string, object>>;

const origin = 'https://quorumshift.example.com';
const teams = { orders: 'a', idle: 'a', shared: 'a', billing: 'b' };

export class TwoTeams {
  readonly fleet: FleetEnvironment;
  readonly store: ControlStore;

  /** The inventory file has the labels, but is not stored yet. */
  static async start(): Promise<TwoTeams> {
    const clusters = Object.keys(teams);
    const withOneLeft = ['orders', 'billing'];
    const fleet = await FleetEnvironment.create({
      machines: 1,
      clusters,
      withOneLeft,
      withPrograms: ['shared'],
    });
    await enforceSigning(fleet);
    const made = new TwoTeams(fleet, await openControlStore({ controlDir: fleet.controlDir }));
    for (const [cluster, team] of Object.entries(teams)) await made.label(cluster, { team });
    for (const name of ['shared/n1', 'billing/n1']) {
      await made.#edit('m1.json', ({ replicas }) => replicas?.[name], { process: 'p' });
    }
    const grants = ['a', 'b'].map((team) => ({ group: team, role: 'approve', labels: { team } }));
    const ofA = { group: 'a-operators', role: 'operate', labels: { team: 'a' } };
    const groups = { grants: [...grants, ofA, { group: 'oncall', role: 'operate' }] };
    const proxy = { addresses: ['127.0.0.1'], origin, groups };
    await made.#edit('control.json', ({ api }) => api, { proxy });
    await fleet.run([...fleet.processes, 'api']);
    return made;
  }

  private constructor(fleet: FleetEnvironment, store: ControlStore) {
    this.fleet = fleet;
    this.store = store;
  }

  /** A policy with which a rollout waits for its approval. */
  get policy(): Readonly<Record<string, unknown>> {
    const target = `rocksdb://${this.fleet.path('data', '{host}', '{cluster}-{member}-new')}`;
    return { target, approval: 'per-cluster', soakSeconds: 0 };
  }

  migration(cluster: string, member: string): object {
    const target = this.fleet.target(cluster, member);
    return { replica: { cluster, member }, target, policy: { approval: 'manual' } };
  }

  label(cluster: string, labels: Labels): Promise<void> {
    return this.#edit('inventory.yaml', ({ clusters }) => clusters?.[cluster], { labels });
  }

  async storeInventory(): Promise<void> {
    await this.fleet.cli('inventory', 'put', this.fleet.path('inventory.yaml'));
  }

  async token(role: Role, labels: Labels | null): Promise<Caller> {
    const given = { name: randomUUID(), role, labels, createdBy: 'test', expiresAt: null };
    return { authorization: `Bearer ${(await this.store.tokens.create(given)).secret}` };
  }

  user(name: string, groups: string): Caller {
    return {
      'x-forwarded-user': Buffer.from(name).toString('latin1'),
      'x-forwarded-groups': groups,
      origin,
    };
  }

  /** @param route such as `POST /v1/plans` */
  async call(caller: Caller, route: string, body?: object): Promise<Answer> {
    const [method = '', path = ''] = route.split(' ');
    const type = body && { 'content-type': 'application/json' };
    const response = await fetch(`${this.fleet.apiUrl}${path}`, {
      method,
      headers: { 'idempotency-key': randomUUID(), prefer: 'wait=60', ...type, ...caller },
      ...(body && { body: JSON.stringify(body) }),
    });
    const isJson = /\bjson/.test(response.headers.get('content-type') ?? '');
    if (!isJson) await response.body?.cancel();
    return {
      status: response.status,
      body: (isJson ? await response.json() : {}) as Answer['body'],
    };
  }

  async close(): Promise<void> {
    await this.store.close();
    await this.fleet.close();
  }

  async #edit(
    name: string,
    part: (all: Sections) => object | undefined,
    more: object,
  ): Promise<void> {
    const content: Sections = JSON.parse(await readFile(this.fleet.path(name), 'utf8'));
    Object.assign(part(content) ?? {}, more);
    await writeFile(this.fleet.path(name), JSON.stringify(content));
  }
}
