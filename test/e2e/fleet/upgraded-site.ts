/** A site that runs a real build of an earlier release, and is then upgraded process by process. */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { ClusterClient } from '../../../client/temporal/cluster-client.ts';
import { FleetClient } from '../../../client/temporal/fleet-client.ts';
import { MigrationClient } from '../../../client/temporal/migration-client.ts';
import {
  clusterWorkflowId,
  earlierTaskQueues,
  fleetWorkflowId,
  previousRelease,
  replicaWorkflowId,
} from '../../../core/ids.ts';
import { isOlder } from '../../../core/text/versions.ts';
import { openRuns } from '../../../worker/control/handover/open-runs.ts';
import { freePort } from '../../../worker/dev/temporal-server.ts';
import type { ClusterStatus, FleetStatus, MigrationStatus } from '../../../workflows/messages.ts';
import { program } from '../../cli/run-cli.ts';
import { earlierRelease, releases, type Release } from '../../setup/earlier-release.ts';
import { isLong } from '../../setup/long.ts';
import { lightNode } from '../../setup/process-environment.ts';
import { configure, enforceSigning } from '../signing/signing-fleet.ts';
import { eventually } from '../support/eventually.ts';
import { FleetEnvironment } from './fleet-environment.ts';

type Shape = Omit<Parameters<typeof FleetEnvironment.create>[0], 'commandOf' | 'sourceFamily'>;

/** The previous release, and with `--all` the others too. */
export const tried: readonly Release[] = (Object.keys(releases) as Release[]).filter(
  (release) => isLong || releases[release] === previousRelease,
);

export class UpgradedSite {
  readonly fleet: FleetEnvironment;
  /** The earlier release's command. */
  readonly earlier: string;
  /** Today's clients, with the site's key. */
  readonly migrations: MigrationClient;
  readonly clusters: ClusterClient;
  readonly fleets: FleetClient;
  /** The names of the processes that have today's release. */
  readonly upgraded: Set<string>;
  readonly #version: string;

  /** Orders are signed if the release can do that. Nothing runs yet. */
  static async create(release: Release, shape: Shape): Promise<UpgradedSite> {
    const earlier = await earlierRelease(release);
    const upgraded = new Set<string>();
    const commandOf = (name: string): string => (upgraded.has(name) ? program : earlier);
    const fleet = await FleetEnvironment.create({ ...shape, sourceFamily: 'local', commandOf });
    const site = new UpgradedSite(fleet, { earlier, upgraded, version: releases[release] });
    if (site.has('0.5.0')) await enforceSigning(fleet);
    await configure(fleet.path('control.json'), {
      api: { listen: `127.0.0.1:${await freePort(0)}` },
    });
    return site;
  }

  private constructor(
    fleet: FleetEnvironment,
    given: { readonly earlier: string; readonly upgraded: Set<string>; readonly version: string },
  ) {
    this.fleet = fleet;
    this.earlier = given.earlier;
    this.upgraded = given.upgraded;
    this.#version = given.version;
    const keyDir = this.has('0.5.0') ? fleet.path('keys') : undefined;
    const options = { client: fleet.temporal, identity: 'test', keyDir };
    this.migrations = new MigrationClient(options);
    this.clusters = new ClusterClient(options);
    this.fleets = new FleetClient(options);
  }

  /** Whether the earlier release has the features of `version`. */
  has(version: string): boolean {
    return !isOlder(this.#version, version);
  }

  /** Like `fleet.files`, but writes a separate policy file, so that commands can run at once. */
  files(policy: Readonly<Record<string, unknown>>): Promise<string[]> {
    return this.fleet.files(policy, `policy-${randomUUID()}.yaml`);
  }

  /** Runs the earlier release's command. */
  before(...args: readonly string[]): Promise<string> {
    return this.#run(this.earlier, args);
  }

  /** Starts a cluster's rollout with the earlier release's command. */
  async startBefore(cluster: string, policy: Readonly<Record<string, unknown>>): Promise<void> {
    const files = await this.files({ finalize: 'manual', ...policy });
    await this.before('cluster', 'start', cluster, ...files, '--id', `r-${cluster}`);
  }

  /** Runs today's command. */
  now(...args: readonly string[]): Promise<string> {
    return this.#run(program, args);
  }

  async #run(command: string, args: readonly string[]): Promise<string> {
    const key = this.has('0.5.0') && { QUORUMSHIFT_KEY_DIR: this.fleet.path('keys') };
    const env = { ...process.env, ...this.fleet.env, ...key };
    const run = promisify(execFile)(process.execPath, [...lightNode, command, ...args], { env });
    return (await run).stdout;
  }

  /** Returns a start's options for n2, or for any member if all three are left to migrate. */
  placeOf(cluster: string, member: string): string[] {
    const target = this.fleet.target(cluster, member);
    const [, host = ''] = /\/data\/(m\d+)\//.exec(target) ?? [];
    const source = `local://${join(this.fleet.path('data', host), `${cluster}-${member}`)}`;
    return ['--host', host, '--source', source, '--target', target];
  }

  /** Restarts these processes with today's release. */
  async upgrade(names: readonly string[]): Promise<void> {
    for (const name of names) {
      await this.fleet.kill(name);
      this.upgraded.add(name);
    }
    await this.fleet.run(names);
  }

  /** Upgrades the control worker, kills it three times in its handover, and adds a second one. */
  async handOver(): Promise<void> {
    const { fleet } = this;
    await fleet.kill('control');
    this.upgraded.add('control').add('second');
    for (const kind of ['replica', 'cluster', 'fleet']) {
      await fleet.run(['control']);
      await fleet.untilPrinted(new RegExp(`${kind}/\\S+ was handed over`));
      await fleet.kill('control');
    }
    await fleet.run(['control', 'second']);
    const left = () => openRuns(fleet.temporal, earlierTaskQueues);
    await eventually('no run is left', async () => (await left()).length === 0);
  }

  /** These three query the workflow itself, so that they work with a worker of any release. */
  untilMigration(name: string, holds: (status: MigrationStatus) => unknown) {
    const [cluster = '', member = ''] = name.split('/');
    return this.#until(replicaWorkflowId({ cluster, member }), 'status', holds);
  }

  untilCluster(cluster: string, holds: (status: ClusterStatus) => unknown) {
    return this.#until(clusterWorkflowId(cluster), 'clusterStatus', holds);
  }

  untilFleet(fleet: string, holds: (status: FleetStatus) => unknown) {
    return this.#until(fleetWorkflowId(fleet), 'fleetStatus', holds);
  }

  async #until<Status>(
    workflowId: string,
    query: string,
    holds: (status: Status) => unknown,
  ): Promise<Status> {
    let seen: Status | null = null;
    const look = async (): Promise<Status | null> => {
      const ask = () => this.fleet.workflow(workflowId).query<Status>(query);
      const status = await this.fleet.temporal
        .withDeadline(Date.now() + 10_000, ask)
        .catch(() => null);
      seen = status ?? seen;
      return status !== null && holds(status) ? status : null;
    };
    const progress = () => String(JSON.stringify(seen).match(/"(?:phase|stage)":"[^"]*"/g));
    return eventually(`${workflowId}: ${String(holds)}`, look, { progress }).catch((error) => {
      const { waiting, members, clusters } = (seen ?? {}) as Record<string, unknown>;
      const shown = JSON.stringify({ waiting, members, clusters }).slice(0, 5_000);
      throw new Error(
        `${String(error)}\n${shown}\n${this.fleet.log.replaceAll(/^temporal WARN.*\n/gm, '')}`,
      );
    });
  }
}

export function waitsFor(
  ...kinds: readonly string[]
): (status: { readonly waiting: { readonly kind: string } | null }) => boolean {
  const holds: ReturnType<typeof waitsFor> = ({ waiting }) => kinds.includes(waiting?.kind ?? '');
  return Object.assign(holds, { toString: () => `it waits for ${kinds.join(' or ')}` });
}
