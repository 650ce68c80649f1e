/** A cluster of real servers, and Quorumshift on the unchanged files that `init` writes for it. */
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, onTestFailed, onTestFinished } from 'vitest';

import { ClusterClient } from '../../../client/temporal/cluster-client.ts';
import { FleetClient } from '../../../client/temporal/fleet-client.ts';
import { MigrationClient } from '../../../client/temporal/migration-client.ts';
import { clusterWorkflowId, replicaWorkflowId } from '../../../core/ids.ts';
import { isInTransition } from '../../../core/phases.ts';
import type { ProgramName } from '../../../core/raft/programs.ts';
import type { ClusterStatus, FleetStatus, MigrationStatus } from '../../../workflows/messages.ts';
import { runCli } from '../../cli/run-cli.ts';
import { freePorts } from '../../setup/free-ports.ts';
import { startTestServer } from '../../setup/test-server.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { configure } from '../signing/signing-fleet.ts';
import { eventually } from '../support/eventually.ts';
import { begin, ProductEnvironment, type Beginnings } from '../support/product-environment.ts';
import { members, ServerCluster } from './server-cluster.ts';

/** Enough keys to make the server truncate its log, which leaves free pages in BoltDB. */
const keysAtFirst = { consul: 3000, nomad: 2000, vault: 800, openbao: 800 };

const installed = /installed remote snapshot/gi;

export class ServerEnvironment extends ProductEnvironment {
  readonly servers: ServerCluster;
  readonly #client: ClusterClient;
  /** The output of all commands. */
  #printed = '';
  #installsAtFirst: number[] = [];
  /** The variable that names the operator's key. Only the commands get it. */
  #keyEnv: Readonly<Record<string, string>> = {};

  /**
   * Starts the environment, in which a client writes from then on. Call it in a test.
   * @param settings HCL for each server
   * @param options.isSigned whether the commands sign their orders, and the agents demand that
   */
  static async start(
    program: ProgramName,
    settings = '',
    { isSigned = false } = {},
  ): Promise<ServerEnvironment> {
    const temporal = await startTestServer();
    onTestFinished(() => temporal.kill());
    const environment = new ServerEnvironment(await begin(program, temporal), program);
    onTestFinished(() => environment.close());
    onTestFailed(() => console.error(environment.#printed.slice(-4000)));
    await environment.#prepare(settings, isSigned);
    return environment;
  }

  private constructor(beginnings: Beginnings, program: ProgramName) {
    super(beginnings);
    this.servers = new ServerCluster(program, this.path('servers'));
    this.#client = new ClusterClient({ client: this.temporal, identity: 'test' });
  }

  async #prepare(settings: string, isSigned: boolean): Promise<void> {
    const { servers } = this;
    await servers.start(settings);
    await this.succeed([...servers.initArguments(this.path('rollout')), '--no-signing']);
    const config = this.path('control.json');
    const notify = { exec: ['tee', '-a', this.path('notices')] };
    await writeFile(config, JSON.stringify({ controlDir: this.path('control'), notify }));
    if (isSigned) await this.#enforceSigning();
    await Promise.all([
      servers.fill(keysAtFirst[servers.program]),
      this.launch('control', ['control', '--config', config]),
      ...members.map((member) => this.#runAgent(member)),
    ]);
    servers.startWriting();
    const { text } = await this.#run(['cluster', 'plan', servers.program, ...this.files]);
    expect(text.match(/ checks passed/g), text).toHaveLength(members.length);
    // These servers have no systemd unit.
    expect(text).not.toMatch(
      /refused|not checked: (?!.*(no systemd unit|a standby does not test))/,
    );
    this.#installsAtFirst = await this.#installs();
  }

  /** Follows docs/operate/security.md. */
  async #enforceSigning(): Promise<void> {
    this.#keyEnv = { QUORUMSHIFT_KEY_DIR: this.path('keys') };
    await this.succeed(['key', 'create', 'api']);
    await configure(this.path('control.json'), { keyDir: this.path('keys') });
    for (const member of members) {
      const keyDir = this.path(`${member}-keys`);
      await this.succeed(['key', 'enroll', member, '--out', keyDir]);
      await configure(this.#agentConfig(member), { signing: { keyDir, enforce: true } });
    }
  }

  override get env(): Readonly<Record<string, string>> {
    return { ...super.env, PATH: this.servers.path, QUORUMSHIFT_CONTROL_DIR: this.path('control') };
  }

  /** Runs `quorumshift cluster <command>`, which must succeed. */
  async command(command: 'start' | 'rollback' | 'finalize'): Promise<void> {
    const options = { start: this.files, rollback: [], finalize: ['--yes'] }[command];
    await this.succeed(['cluster', command, this.servers.program, ...options]);
  }

  /** What `cluster plan` prints while the token file holds a token that the servers refuse. */
  async planWithToken(token: string): Promise<string> {
    const file = join(this.servers.dir, 'token');
    const before = await readFile(file);
    await writeFile(file, token);
    const { text } = await this.#run(['cluster', 'plan', this.servers.program, ...this.files]);
    await writeFile(file, before);
    return text;
  }

  until(what: string, holds: (status: ClusterStatus) => boolean): Promise<ClusterStatus> {
    return this.statusOnce(() => this.#client.status(this.servers.program), what, holds);
  }

  untilFleet(
    fleet: string,
    what: string,
    holds: (status: FleetStatus) => boolean,
  ): Promise<FleetStatus> {
    const client = new FleetClient({ client: this.temporal, identity: 'test' });
    return this.statusOnce(() => client.status(fleet), what, holds);
  }

  /** Runs a command on the migration of one member. The command must succeed. */
  async commandFor(member: string, command: string, ...options: string[]): Promise<void> {
    await this.succeed([command, `${this.servers.program}/${member}`, ...options]);
  }

  untilMember(
    member: string,
    what: string,
    holds: (status: MigrationStatus) => boolean,
  ): Promise<MigrationStatus> {
    const client = new MigrationClient({ client: this.temporal, identity: 'test' });
    return this.statusOnce(
      () => client.status({ cluster: this.servers.program, member }),
      what,
      holds,
    );
  }

  /** Waits until a server is being migrated, then kills its agent with SIGKILL and restarts it. */
  async killAgentOnTheWay(): Promise<void> {
    const isOnItsWay = ({ report }: ClusterStatus['members'][number]) =>
      isInTransition(report?.phase ?? null) && report?.waiting?.kind !== 'approval';
    const status = await this.until('a member is on its way', (s) => s.members.some(isOnItsWay));
    const member = status.members.find(isOnItsWay)?.member ?? '';
    await this.kill(member);
    await this.#runAgent(member);
  }

  /** Kills the control worker with SIGKILL. The new one reads its configuration again. */
  async restartControl(): Promise<void> {
    await this.kill('control');
    await this.launch('control', ['control', '--config', this.path('control.json')]);
  }

  /** @returns the variables with which a command uses the API as an admin */
  async startApi(): Promise<Record<string, string>> {
    const listen = `127.0.0.1:${await freePorts(1)}`;
    await configure(this.path('control.json'), { api: { listen } });
    await this.launch('api', ['api', '--config', this.path('control.json')]);
    const { stdout } = await runCli(['token', 'create', 'ci', '--role', 'admin', '-o', 'json'], {
      env: this.env,
    });
    const { secret } = JSON.parse(String(stdout)) as { readonly secret: string };
    return { QUORUMSHIFT_API: `http://${listen}`, QUORUMSHIFT_API_TOKEN: secret };
  }

  async untilMoreWrites(): Promise<void> {
    const before = await this.servers.acknowledged();
    await eventually('more writes', async () => (await this.servers.acknowledged()) >= before + 5);
  }

  /**
   * Stops the writes, and checks that none is lost, that no server was sent a snapshot, and that no
   * token has leaked.
   */
  async expectNothingLost(wrongToken: string): Promise<void> {
    await this.servers.stopWriting();
    await this.servers.checkWrites();
    expect(await this.#installs()).toEqual(this.#installsAtFirst);
    const token = (await readFile(join(this.servers.dir, 'token'), 'utf8')).trim();
    const kept = await this.#everythingKept();
    expect(kept).toContain(join(this.servers.dir, 'token'));
    const leaked = [token, wrongToken].filter((one) => kept.includes(one) || this.hasPrinted(one));
    expect(leaked).toEqual([]);
  }

  override async close(): Promise<void> {
    await this.killAll();
    await this.servers.stop();
    await super.close();
  }

  get files(): string[] {
    const directory = this.path('rollout');
    return ['--inventory', `${directory}/inventory.yaml`, '--policy', `${directory}/policy.yaml`];
  }

  #agentConfig(member: string): string {
    return this.path('rollout/machines', member, 'agent.json');
  }

  async #runAgent(member: string): Promise<void> {
    await this.launch(member, ['agent', '--config', this.#agentConfig(member)]);
  }

  async #run(args: readonly string[]): Promise<{ code: number | null; text: string }> {
    const { code, stdout, stderr } = await runCli(args, { env: { ...this.env, ...this.#keyEnv } });
    const text = `${stdout.toString('utf8')}${stderr}`;
    this.#printed += text;
    return { code, text };
  }

  async succeed(args: readonly string[]): Promise<string> {
    const { code, text } = await this.#run(args);
    expect(code, text).toBe(0);
    return text;
  }

  /** The text of the notification that a rollout has ended, after `earlier` such notifications. */
  async endNotice(earlier = 0): Promise<string> {
    const all = async () => {
      const notices = await readFile(this.path('notices'), 'utf8').catch(() => '');
      return notices.match(/the rollout \S+ has ended[^"]*/g) ?? [];
    };
    await eventually('the notification', async () => (await all()).length > earlier, {
      limitMs: timeLimits.journey,
    });
    return (await all())[earlier] ?? '';
  }

  async #installs(): Promise<number[]> {
    return (await this.servers.logs()).map((log) => log.match(installed)?.length ?? 0);
  }

  /** The commands' output, Quorumshift's files, and the payloads in Temporal's histories. */
  async #everythingKept(): Promise<string> {
    const { program: cluster, dir } = this.servers;
    const texts = [this.#printed];
    const states = members.map((member) => join(dir, member, 'state'));
    for (const directory of [this.path('rollout'), this.path('control'), ...states]) {
      const entries = await readdir(directory, { recursive: true, withFileTypes: true });
      for (const entry of entries.filter((one) => one.isFile())) {
        texts.push(await readFile(join(entry.parentPath, entry.name), 'latin1').catch(() => ''));
      }
    }
    const ids = new Set([
      clusterWorkflowId(cluster),
      ...members.map((member) => replicaWorkflowId({ cluster, member })),
    ]);
    for await (const { workflowId, runId } of this.temporal.workflow.list()) {
      ids.delete(workflowId);
      const history = await this.temporal.workflow.getHandle(workflowId, runId).fetchHistory();
      texts.push(...textsIn(history));
    }
    expect([...ids]).toEqual([]);
    return texts.join('\n');
  }
}

function textsIn(value: unknown): string[] {
  if (typeof value === 'string') return [value];
  if (value instanceof Uint8Array) return [Buffer.from(value).toString('latin1')];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(textsIn) : [];
}
