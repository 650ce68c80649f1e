/** The demo's machines and clusters, and the files that describe them. A machine is a directory. */
import { join } from 'node:path';

import { startFleetSchema, type StartFleet } from '../../schemas/http/rollout.ts';
import { inventorySchema, type Inventory } from '../../schemas/inventory.ts';

export const machines = ['m1', 'm2', 'm3'] as const;
export type Machine = (typeof machines)[number];

/**
 * The clusters, each with its label `env`. The fleet takes the `prod` clusters, and leaves one
 * cluster for the visitor to start.
 */
const environments = {
  sessions: 'prod',
  search: 'prod',
  orders: 'prod',
  billing: 'prod',
  accounts: 'prod',
  sandbox: 'staging',
} as const;

export const clusters: readonly string[] = Object.keys(environments);
export const fleet = 'prod';
export const gate = 'no-errors';

/** Each machine has one member of every cluster: `n1` is on `m1`. */
export function memberOn(machine: string): string {
  return machine.replace('m', 'n');
}

export class DemoLayout {
  readonly root: string;

  constructor(root: string) {
    this.root = root;
  }

  /** The gate fails while this file exists. */
  get errorFile(): string {
    return join(this.root, 'errors');
  }

  socket(machine: Machine): string {
    return join(this.root, machine, 'host.sock');
  }

  data(machine: string): string {
    return join(this.root, machine, 'data');
  }

  hostConfig(machine: Machine) {
    const member = memberOn(machine);
    return {
      stateDir: join(this.root, machine, 'state'),
      socket: this.socket(machine),
      replicas: clusters.map((cluster) => ({
        cluster,
        member,
        uri: this.#source(machine, cluster),
        create: true,
      })),
    };
  }

  /** @param nodesUrl where the machine's nodes report their state */
  agentConfig(machine: Machine, nodesUrl: string) {
    const adapterOf = (cluster: string) => ({ kind: 'http', url: `${nodesUrl}/${cluster}` });
    return {
      host: machine,
      stateDir: join(this.root, machine, 'state'),
      hostAdminSocket: join(this.root, machine, 'host-admin.sock'),
      roots: [this.data(machine)],
      reserveBytes: 0,
      // The directory was just created for this user only, so no other user's process is in it.
      mayNotLook: 'pass-over',
      clusters: Object.fromEntries(clusters.map((name) => [name, { adapter: adapterOf(name) }])),
    };
  }

  inventory(): Inventory {
    const membersOf = (cluster: string) =>
      Object.fromEntries(
        machines.map((host) => [memberOn(host), { host, source: this.#source(host, cluster) }]),
      );
    const described = Object.entries(environments).map(
      ([cluster, env]) => [cluster, { labels: { env }, members: membersOf(cluster) }] as const,
    );
    return inventorySchema.parse({ version: 1, clusters: Object.fromEntries(described) });
  }

  /** The canary migrates at once, and each later wave waits for the visitor. */
  fleetRequest(): StartFleet {
    const policy = {
      target: `sqlite://${this.data('{host}')}/{cluster}/sqlite`,
      waves: [
        { name: 'canary', clusters: 1 },
        { name: 'early', clusters: 3 },
        { name: 'rest', clusters: '100%' },
      ],
      approval: 'per-wave',
      concurrency: { perMachine: 2 },
      soakSeconds: 15,
      gates: { beforeMember: [gate], soak: [gate], beforeFinalize: [gate] },
      // Slow enough to watch a copy, and to kill a process during it.
      replica: { bytesPerSecond: 2 * 1024 * 1024, probeEverySeconds: 15 },
    };
    const selection = { labels: { env: 'prod' } };
    return startFleetSchema.parse({ fleet, rolloutId: 'to-sqlite', policy, selection });
  }

  #source(machine: Machine, cluster: string): string {
    return `local://${this.data(machine)}/${cluster}/local`;
  }
}
