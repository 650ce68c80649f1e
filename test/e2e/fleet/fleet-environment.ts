/**
 * A fleet of small clusters on a few machines, made of real processes: an agent for each machine, a
 * store worker and a Temporal server. The replicas are real instances on disk, but no Raft process
 * serves them. They migrate as stopped nodes, and an `exec` adapter prints what each member would
 * report about its group.
 */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { ClusterClient } from '../../../client/temporal/cluster-client.ts';
import { FleetClient } from '../../../client/temporal/fleet-client.ts';
import { MigrationClient } from '../../../client/temporal/migration-client.ts';
import { storeDecisions } from '../../../control/runs/stored-decisions.ts';
import { openControlStore } from '../../../control/store/control-store.ts';
import { decisionOf } from '../../../core/decisions/decision.ts';
import { clusterWorkflowId, rolloutIdOf, type ReplicaName } from '../../../core/ids.ts';
import { RecordStore } from '../../../storage/binding/record/record-store.ts';
import { batchOf, EntryType } from '../../../storage/entry-batch.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import type { ClusterStatus, FleetStatus, MigrationStatus } from '../../../workflows/messages.ts';
import { program } from '../../cli/run-cli.ts';
import { KillableServer } from '../../soak/killable-server.ts';
import { eventually } from '../support/eventually.ts';
import { begin, ProductEnvironment, type Beginnings } from '../support/product-environment.ts';
import { lightNode } from '../../setup/process-environment.ts';

const members = ['n1', 'n2', 'n3'] as const;
/** A rollout begins with this member, because n1 leads. */
const firstMember = 'n2';
const entries = 10;

/** The name of a control worker without the store. While it runs alone, the store is down. */
export const storeless = 'workflows';

type FleetServer = Pick<KillableServer, 'address' | 'namespace' | 'kill' | 'restart' | 'close'>;

interface FleetShape {
  readonly machines: number;
  readonly clusters: readonly string[];
  /** The clusters whose members have programs that can be stopped and replaced. */
  readonly withPrograms?: readonly string[];
  /** The clusters in which only n2 is left to migrate, for tests of fleets and schedules. */
  readonly withOneLeft?: readonly string[];
  /** Returns the executable for a process's name. The name `cli` stands for operators' commands. */
  readonly commandOf?: (name: string) => string;
  /** By default `rocksdb`, whose current format the first releases cannot read. */
  readonly sourceFamily?: string;
  /** The Temporal server to use instead of a development server. */
  readonly server?: FleetServer;
}

export class FleetEnvironment extends ProductEnvironment {
  readonly machines: readonly string[];
  readonly client: FleetClient;
  readonly clusters: ClusterClient;
  readonly migrations: MigrationClient;
  readonly #server: FleetServer;
  readonly #withPrograms: readonly string[];
  readonly #withOneLeft: readonly string[];
  readonly #commandOf: (name: string) => string;
  readonly #sourceFamily: string;
  readonly #placed = new Map<string, Record<string, string>>();
  /** The URL of the last process that {@link run} started under a name that begins with `api`. */
  apiUrl = '';

  /** Spreads clusters of three members each over the machines. Starts no agent or worker yet. */
  static async create(given: FleetShape): Promise<FleetEnvironment> {
    const bin = process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '';
    const server = given.server ?? (await KillableServer.start(bin));
    const environment = new FleetEnvironment(await begin('fleet', server), server, given);
    await environment.#makeClusters(given.clusters);
    await environment.#configure();
    return environment;
  }

  private constructor(beginnings: Beginnings, server: FleetServer, given: FleetShape) {
    super(beginnings);
    this.#server = server;
    this.#withPrograms = given.withPrograms ?? [];
    this.#withOneLeft = given.withOneLeft ?? [];
    this.#commandOf = given.commandOf ?? (() => program);
    this.#sourceFamily = given.sourceFamily ?? 'rocksdb';
    this.machines = Array.from({ length: given.machines }, (_, i) => `m${i + 1}`);
    const options = { client: this.temporal, identity: 'test' };
    this.client = new FleetClient(options);
    this.clusters = new ClusterClient(options);
    this.migrations = new MigrationClient(options);
  }

  get processes(): readonly string[] {
    return ['control', ...this.machines];
  }

  get controlDir(): string {
    return this.path('control');
  }

  /** The probe of this cluster's replicas fails until {@link mend}. */
  async breakProbe(cluster: string): Promise<void> {
    await writeFile(this.path('broken', cluster), '');
  }

  async mend(cluster: string): Promise<void> {
    await rm(this.path('broken', cluster));
  }

  /** The stop hooks of a cluster with programs do not end until they are released. */
  async holdStop(cluster: string) {
    const hold = this.path(`hold-${cluster}`);
    await mkdir(hold);
    return {
      reached: () => eventually('a stop hook', async () => existsSync(join(hold, 'reached'))),
      release: () => rm(hold, { recursive: true }),
      /** The adapter answers as if the node ran, so an agent would not rescue it behind a fence. */
      cancelled: () =>
        eventually('the end of the stop', async () =>
          new RegExp(`${cluster}/\\w+ \\S+: stop: the attempt was stopped`).test(this.log),
        ),
    };
  }

  /**
   * Terminates an approved rollout of a cluster with programs, so that its first member waits at
   * the cutover. A running rollout would not leave the member there (AVAIL-5). Then stores a pause
   * that no workflow has received, so that the member still waits when the rollout continues.
   */
  async leaveAtCutover(cluster: string, rolloutId?: string) {
    const hold = await this.holdStop(cluster);
    await this.startCluster(cluster, { approval: 'per-cluster' }, rolloutId);
    await this.untilCluster(cluster, 'approval', ({ waiting }) => waiting?.kind === 'approval');
    await this.clusters.approve(cluster);
    await hold.reached();
    await this.workflow(clusterWorkflowId(cluster)).terminate('test');
    await hold.release();
    const replica = { cluster, member: firstMember };
    const { view } = await this.untilReplica(replica, 'the cutover', ({ phase, waiting }) => {
      return phase === 'swap' && waiting?.kind === 'approval';
    });
    await this.#storePause(cluster, rolloutIdOf(view?.migrationId ?? '') ?? '');
    return { replica, proof: view?.proof ?? { digest: '', generation: 0 } };
  }

  async #storePause(cluster: string, rolloutId: string): Promise<void> {
    const store = await openControlStore({ controlDir: this.controlDir });
    const subject = clusterWorkflowId(cluster);
    const pause = decisionOf('paused', subject, { by: 'test', operationId: 'unsent' });
    await storeDecisions(store, { subject, id: rolloutId }, [pause]);
    await store.close();
  }

  /** Changes the Raft state that the cluster's members report, whichever of them leads. */
  async changeViews(cluster: string, change: object): Promise<void> {
    for (const leader of [...members, 'now']) {
      for (const member of members) {
        const file = this.path('views', cluster, leader, member);
        const view = { ...JSON.parse(await readFile(file, 'utf8')), ...change };
        await writeFile(file, JSON.stringify(view));
      }
    }
  }

  async leaderOf(cluster: string): Promise<string> {
    const view = await readFile(this.path('views', cluster, 'now', firstMember), 'utf8');
    return (JSON.parse(view) as { leader: string }).leader;
  }

  target(cluster: string, member: string): string {
    return `rocksdb://${this.path('data', this.#hostOf(cluster, member), `${cluster}-${member}-new`)}`;
  }

  storeOf(cluster: string, member: string): RecordStore {
    const stateDir = this.path('state', this.#hostOf(cluster, member));
    const replica = { cluster, member };
    return new RecordStore({ files: nodeFileLayer, stateDir, replica, now: () => new Date() });
  }

  /** Returns the primary that the record names, for each member that is to migrate. */
  async primaries(cluster: string): Promise<(string | null)[]> {
    return Promise.all(
      this.#toMigrate(cluster).map(async (member) => {
        const record = await this.storeOf(cluster, member).read();
        return record?.migration === null ? record.primary.uris.log : null;
      }),
    );
  }

  targets(cluster: string): string[] {
    return this.#toMigrate(cluster).map((member) => this.target(cluster, member));
  }

  sources(cluster: string): string[] {
    return this.#toMigrate(cluster).map((member) => this.#source(cluster, member));
  }

  /** The last index of each member's state at its target. */
  async lastIndexes(cluster: string): Promise<bigint[]> {
    const families = defaultFamilies();
    const indexes: bigint[] = [];
    for (const uri of this.targets(cluster)) {
      const context = { files: nodeFileLayer };
      const instance = await families.open(families.expand(uri), 'read-only', context);
      indexes.push(instance.state().lastIndex);
      await instance.close();
    }
    return indexes;
  }

  /** Writes the policy, and returns the options for a start command. */
  async files(policy: Readonly<Record<string, unknown>>, name = 'policy.yaml'): Promise<string[]> {
    const target = `rocksdb://${this.path('data', '{host}', '{cluster}-{member}-new')}`;
    const replica = { probeEverySeconds: null };
    const given = { target, soakSeconds: 0, replica, ...policy };
    await writeFile(this.path(name), JSON.stringify(given));
    return ['--inventory', this.path('inventory.yaml'), '--policy', this.path(name)];
  }

  /** Starts a rollout without a fleet. The sources are kept until a finalize is requested. */
  async startCluster(
    cluster: string,
    policy: Readonly<Record<string, unknown>> = {},
    rolloutId = `r-${cluster}`,
  ): Promise<void> {
    const files = await this.files({ finalize: 'manual', ...policy });
    await this.cli('cluster', 'start', cluster, ...files, '--id', rolloutId);
  }

  workflow(id: string) {
    return this.temporal.workflow.getHandle(id);
  }

  async cli(...args: readonly string[]): Promise<string> {
    const command = this.#commandOf('cli');
    const { stdout } = await promisify(execFile)(
      process.execPath,
      [...lightNode, command, ...args],
      {
        env: { ...process.env, ...this.env },
      },
    );
    return stdout;
  }

  /** Starts processes, which may include {@link storeless}, and waits until they are ready. */
  async run(names: readonly string[] = this.processes): Promise<void> {
    await Promise.all(names.map((name) => this.#runOne(name)));
  }

  /** Starts a machine's agent, which reaches Temporal at another address. */
  async runVia(machine: string, address: string): Promise<void> {
    await this.#runOne(machine, ['--address', address]);
  }

  async #runOne(name: string, more: readonly string[] = []): Promise<void> {
    const ofMachine = this.machines.includes(name);
    const config = ['--config', this.path(ofMachine ? `${name}.json` : 'control.json')];
    const kind = ofMachine ? 'agent' : name.startsWith('api') ? 'api' : 'control';
    if (ofMachine) await this.#chooseUnsigned(name);
    const args = [kind, ...(name === storeless ? [] : config), ...more];
    const said = await this.launch(name, args, this.#commandOf(name));
    if (kind === 'api') this.apiUrl = /ready at (http:\S+),/.exec(said)?.[1] ?? '';
  }

  /** An earlier release refuses the setting that today's agent needs to work without keys. */
  async #chooseUnsigned(machine: string): Promise<void> {
    const file = this.path(`${machine}.json`);
    const { signing, ...config }: { signing?: { keyDir?: string } } = JSON.parse(
      await readFile(file, 'utf8'),
    );
    const isEarlier = this.#commandOf(machine) !== program;
    if (signing?.keyDir !== undefined || isEarlier === (signing === undefined)) return;
    await writeFile(
      file,
      JSON.stringify(isEarlier ? config : { ...config, signing: { enforce: false } }),
    );
  }

  /** Kills all processes at once with SIGKILL, including the Temporal server. */
  override async killAll(): Promise<void> {
    await Promise.all([this.#server.kill(), super.killAll()]);
  }

  async killServer(): Promise<void> {
    await this.#server.kill();
  }

  async restartServer({ emptied = false } = {}): Promise<void> {
    await this.#server.restart({ emptied });
  }

  async restartAll(): Promise<void> {
    await this.restartServer();
    await this.run();
  }

  /** Waits until the fleet's status satisfies `holds`, and returns that status. */
  until(fleet: string, what: string, holds: (status: FleetStatus) => boolean) {
    return this.statusOnce(() => this.client.status(fleet), what, holds);
  }

  /** Waits until the cluster's status satisfies `holds`, and returns that status. */
  untilCluster(cluster: string, what: string, holds: (status: ClusterStatus) => boolean) {
    return this.statusOnce(() => this.clusters.status(cluster), what, holds);
  }

  /** Waits until the migration's status satisfies `holds`, and returns that status. */
  untilReplica(replica: ReplicaName, what: string, holds: (status: MigrationStatus) => boolean) {
    return this.statusOnce(() => this.migrations.status(replica), what, holds);
  }

  /** The notifications so far, each as `<subject> <kind>: <text>`. */
  async notices(): Promise<string[]> {
    const text = await readFile(this.path('notices'), 'utf8').catch(() => '');
    return text
      .split('\n')
      .slice(0, -1)
      .map((one) => {
        const notice: Record<string, string> = JSON.parse(one);
        return `${notice['subject']} ${notice['kind']}: ${notice['text']}`;
      });
  }

  async untilNotified(text: RegExp): Promise<void> {
    const ask = async () => ({ status: await this.notices() });
    await this.statusOnce(ask, `a notification ${text}`, (all) =>
      all.some((one) => text.test(one)),
    );
  }

  async outcome(fleet: string): Promise<string> {
    await this.until(fleet, 'the rollout has ended', ({ outcome }) => outcome !== null);
    return (await this.client.result(fleet)).outcome;
  }

  override get env(): Readonly<Record<string, string>> {
    return { ...super.env, QUORUMSHIFT_CONTROL_CONFIG: this.path('control.json') };
  }

  override async close(): Promise<void> {
    await super.close();
    await this.#server.close();
  }

  async #makeClusters(clusters: readonly string[]): Promise<void> {
    await mkdir(this.path('broken'), { recursive: true });
    const inventory: Record<string, unknown> = {};
    for (const [c, cluster] of clusters.entries()) {
      const placed = Object.fromEntries(
        members.map((member, i) => [member, this.machines[(c + i) % this.machines.length] ?? '']),
      );
      this.#placed.set(cluster, placed);
      inventory[cluster] = {
        members: Object.fromEntries(
          members.map((member) => [
            member,
            { host: placed[member], source: this.#source(cluster, member) },
          ]),
        ),
      };
      for (const member of members) await this.#makeReplica(cluster, member);
      await this.#writeViews(cluster);
    }
    const text = JSON.stringify({ version: 1, clusters: inventory });
    await writeFile(this.path('inventory.yaml'), text);
  }

  async #makeReplica(cluster: string, member: string): Promise<void> {
    const families = defaultFamilies();
    const uri = this.#source(cluster, member);
    await mkdir(uri.replace(/^\w+:\/\//, ''), { recursive: true });
    const context = { files: nodeFileLayer };
    const instance = await families.open(families.expand(uri), 'create', context);
    const batch = batchOf(
      Array.from({ length: entries }, (_, i) => ({
        index: BigInt(i + 1),
        term: 3n,
        type: EntryType.DATA,
        payload: Buffer.from(`${cluster}/${member} ${i}`),
      })),
    );
    await instance.apply({
      entries: { after: 0n, batches: [batch] },
      meta: { term: 3n, votedFor: Buffer.from('127.0.0.1:8100:0:0') },
    });
    await instance.close();
  }

  /** Writes what the members report under each possible leader. At first, n1 leads. */
  async #writeViews(cluster: string): Promise<void> {
    for (const leader of members) {
      const directory = this.path('views', cluster, leader);
      await mkdir(directory, { recursive: true });
      for (const member of members) {
        const view = {
          role: member === leader ? 'leader' : 'follower',
          term: '3',
          leader,
          commitIndex: `${entries}`,
          appliedIndex: `${entries}`,
          lastIndex: `${entries}`,
          members: members.map((raftId) => ({ raftId, voter: true })),
          changePending: false,
        };
        await writeFile(join(directory, member), JSON.stringify(view));
      }
    }
    await cp(this.path('views', cluster, 'n1'), this.path('views', cluster, 'now'), {
      recursive: true,
    });
  }

  async #configure(): Promise<void> {
    for (const host of this.machines) {
      const replicas: Record<string, unknown> = {};
      for (const [cluster, placed] of this.#placed) {
        for (const member of members.filter((name) => placed[name] === host)) {
          replicas[`${cluster}/${member}`] = this.#replicaConfig(cluster, member);
        }
      }
      await mkdir(this.path('data', host), { recursive: true });
      await writeFile(
        this.path(`${host}.json`),
        JSON.stringify({
          host,
          stateDir: this.path('state', host),
          roots: [this.path('data', host)],
          hostAdminSocket: this.path('no-host.sock'),
          reserveBytes: 0,
          // Tests may run as any user, and in sandboxes whose init process cannot be inspected.
          mayNotLook: 'pass-over',
          signing: { enforce: false },
          replicas,
        }),
      );
    }
    const notify = { exec: ['sh', '-c', `cat >> ${this.path('notices')}`] };
    // An earlier release refuses these settings.
    const recent = { gates: { shut: { exec: ['false'] } }, pageUrl: 'https://page.example' };
    await writeFile(
      this.path('control.json'),
      JSON.stringify({
        controlDir: this.controlDir,
        notify,
        ...(this.#commandOf('api') === program && recent),
        api: { listen: '127.0.0.1:0' },
      }),
    );
  }

  #replicaConfig(cluster: string, member: string): Record<string, unknown> {
    const views = this.path('views', cluster);
    const transfer = `cp ${views}/"$QUORUMSHIFT_TO"/* ${views}/now/`;
    const nothing = { exec: ['true'] };
    const wait = '[ ! -d "$0" ] || touch "$0/reached"; while [ -d "$0" ]; do sleep 0.1; done';
    const stop = { exec: ['sh', '-c', wait, this.path(`hold-${cluster}`)] };
    const program = { stop, replace: nothing, start: nothing };
    const probe = { exec: ['test', '!', '-e', this.path('broken', cluster)] };
    return {
      hooks: { probe, ...(this.#withPrograms.includes(cluster) && program) },
      adapter: {
        kind: 'exec',
        status: { exec: ['cat', join(views, 'now', member)] },
        transferLeadership: { exec: ['sh', '-c', transfer] },
      },
    };
  }

  /** The default family opens without a thread of its own, and a migration opens it many times. */
  #source(cluster: string, member: string): string {
    if (!this.#toMigrate(cluster).includes(member)) return this.target(cluster, member);
    return `${this.#sourceFamily}://${this.path('data', this.#hostOf(cluster, member), `${cluster}-${member}`)}`;
  }

  #toMigrate(cluster: string): readonly string[] {
    return this.#withOneLeft.includes(cluster) ? [firstMember] : members;
  }

  #hostOf(cluster: string, member: string): string {
    return this.#placed.get(cluster)?.[member] ?? '';
  }
}
