/**
 * Everything that the demo runs, in one temporary directory: a Temporal server, a control worker,
 * and for each machine a storage host, an agent and the nodes. The API runs in this process.
 */
import { rmSync } from 'node:fs';
import { mkdir, mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { fail } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { agentConfigSchema } from '../../schemas/agent-config.ts';
import { controlConfigSchema } from '../../schemas/control-config.ts';
import { ensureOrderKey, withDevKeys } from '../../worker/dev/dev-keys.ts';
import { useOnlyOwnServers } from '../../worker/dev/own-servers.ts';
import { whyNoPrivateNetwork } from '../../worker/dev/private-network.ts';
import { findTemporalBinary } from '../../worker/dev/temporal-server-source.ts';
import { startTemporalServer, type TemporalServer } from '../../worker/dev/temporal-server.ts';
import { serveApi } from '../commands/api.ts';
import { processToken } from '../commands/token.ts';
import { clusters, DemoLayout, gate, machines, memberOn, type Machine } from './demo-layout.ts';
import { checkLogs, type CheckedReplica } from './demo-log.ts';
import { DemoProcess } from './demo-process.ts';
import type { Acknowledged, NodesOrder, NodesReady } from './nodes-child.ts';

/** A process that runs one of Quorumshift's commands. */
export type Daemon =
  | { readonly command: 'control' }
  | { readonly command: 'agent' | 'host'; readonly machine: Machine };

export type { CheckedReplica };

export function daemonText(daemon: Daemon): string {
  if (daemon.command === 'control') return 'the control worker';
  return `the ${daemon.command === 'host' ? 'storage host' : 'agent'} of ${daemon.machine}`;
}

export class DemoSystem {
  readonly layout: DemoLayout;
  /** Rejects when a process has exited that the demo did not kill. */
  readonly failed: Promise<never>;
  #fail: (error: unknown) => void = () => {};
  readonly #daemons = new Map<string, DemoProcess>();
  readonly #nodes = new Map<Machine, DemoProcess>();
  #server: Promise<TemporalServer> | null = null;
  #sweeper: DemoProcess | null = null;
  #isClosed = false;

  static async create(): Promise<DemoSystem> {
    return new DemoSystem(await mkdtemp(join(tmpdir(), 'quorumshift-demo-')));
  }

  private constructor(root: string) {
    this.layout = new DemoLayout(root);
    this.failed = new Promise((_resolve, reject) => (this.#fail = reject));
    // Avoid an unhandled rejection, because nobody may be awaiting `failed` yet.
    this.failed.catch(() => {});
  }

  /**
   * Resolves when every node writes and every daemon is ready.
   * @returns the API's address, and an administrator's token
   * @throws `temporal.no-server`, `temporal.start-failed`, `listen.failed`, `demo.failed`
   */
  async start({ apiPort, log }: { readonly apiPort: number; readonly log: Log }) {
    useOnlyOwnServers();
    const { binary } = await findTemporalBinary({ env: process.env, install: true, log });
    const isPrivate = (await whyNoPrivateNetwork()) === null;
    const keyDir = this.#path('keys');
    await ensureOrderKey(keyDir);
    this.#requireOpen();
    this.#startSweeper();
    this.#server = startTemporalServer({
      bin: binary,
      dbFile: this.#path('temporal.db'),
      isPrivate,
      isTied: true,
    });
    const server = await this.#server;
    const reason = 'the Temporal server has exited';
    void server.exited.then(() => this.#fail(fail('demo.failed', { reason })));
    process.env['TEMPORAL_ADDRESS'] = server.address;
    const listen = `127.0.0.1:${apiPort}`;
    const control = {
      controlDir: this.#path('control'),
      keyDir,
      api: { listen },
      fleetCheckSeconds: 20,
      gates: { [gate]: { exec: ['test', '!', '-e', this.layout.errorFile] } },
    };
    await this.#configure({ command: 'control' }, control);
    const { url, store } = await serveApi(
      server,
      controlConfigSchema.parse(control),
      this.#path('api.log'),
    );
    const { secret } = await processToken(store, {
      name: 'visitor',
      role: 'admin',
      reason: 'demo',
    });
    const beganMs = Date.now();
    await Promise.all([
      this.run({ command: 'control' }),
      ...machines.map((machine) => this.#startMachine(machine, beganMs)),
    ]);
    return { url, token: secret };
  }

  /** Resolves when the daemon is ready. @throws `demo.failed` */
  async run(daemon: Daemon): Promise<void> {
    this.#requireOpen();
    const name = daemonText(daemon);
    const started = new DemoProcess({
      name,
      program: new URL('command-child.js', import.meta.url),
      args: [daemon.command, '--config', this.#fileOf(daemon, 'json')],
      logFile: this.#fileOf(daemon, 'log'),
    });
    this.#daemons.set(name, started);
    started.failed().catch((error: unknown) => {
      if (this.#daemons.get(name) === started) this.#fail(error);
    });
    await started.ready();
  }

  /**
   * Kills the daemon with SIGKILL.
   * @returns its process id; undefined if it was not running
   */
  async kill(daemon: Daemon): Promise<number | undefined> {
    const running = this.#daemons.get(daemonText(daemon));
    this.#daemons.delete(daemonText(daemon));
    await running?.kill();
    return running?.pid;
  }

  /**
   * Stops the nodes, kills every daemon, and reads each log from a new storage host, which knows
   * only what is on the disk.
   * @throws `demo.failed`
   */
  async readBack(): Promise<CheckedReplica[]> {
    const checked = machines.map(async (machine) => {
      await this.kill({ command: 'agent', machine });
      const acknowledged = await this.#nodes.get(machine)?.ask<Acknowledged>({});
      await this.kill({ command: 'host', machine });
      await this.run({ command: 'host', machine });
      return checkLogs(this.layout.socket(machine), memberOn(machine), acknowledged ?? {});
    });
    await this.kill({ command: 'control' });
    return (await Promise.all(checked)).flat();
  }

  /** Kills every process and removes the directory. The API ends with this process. */
  async close({ keepsFiles = false }: { readonly keepsFiles?: boolean } = {}): Promise<void> {
    this.#isClosed = true;
    const all = [...this.#daemons.values(), ...this.#nodes.values()];
    await Promise.all(all.map((one) => one.kill()));
    await (await this.#server?.catch(() => null))?.kill();
    if (!keepsFiles) rmSync(this.layout.root, { recursive: true, force: true, maxRetries: 5 });
    await this.#sweeper?.kill();
  }

  #startSweeper(): void {
    this.#sweeper = new DemoProcess({
      name: 'the sweeper',
      program: new URL('sweeper-child.js', import.meta.url),
      args: [this.layout.root],
      logFile: this.#path('sweeper.log'),
    });
  }

  async #startMachine(machine: Machine, beganMs: number): Promise<void> {
    const { layout } = this;
    for (const cluster of clusters) {
      await mkdir(join(layout.data(machine), cluster), { recursive: true });
    }
    await this.#configure({ command: 'host', machine }, layout.hostConfig(machine));
    await this.run({ command: 'host', machine });
    this.#requireOpen();
    const nodes = new DemoProcess({
      name: `the nodes' process of ${machine}`,
      program: new URL('nodes-child.js', import.meta.url),
      args: [],
      logFile: this.#path(`${machine}-nodes.log`),
    });
    this.#nodes.set(machine, nodes);
    nodes.failed().catch(this.#fail);
    const order: NodesOrder = { root: layout.root, machine, beganMs };
    const { url } = await nodes.ask<NodesReady>(order);
    const agent = agentConfigSchema.parse(layout.agentConfig(machine, url));
    await this.#configure(
      { command: 'agent', machine },
      await withDevKeys(agent, this.#path('keys')),
    );
    await this.run({ command: 'agent', machine });
  }

  #configure(daemon: Daemon, config: object): Promise<void> {
    return writeFile(this.#fileOf(daemon, 'json'), JSON.stringify(config, null, 2));
  }

  #fileOf(daemon: Daemon, ending: 'json' | 'log'): string {
    const machine = daemon.command === 'control' ? '' : `${daemon.machine}-`;
    return this.#path(`${machine}${daemon.command}.${ending}`);
  }

  #path(name: string): string {
    return join(this.layout.root, name);
  }

  /** After Ctrl-C, a start that is still in progress must not leave a process behind. */
  #requireOpen(): void {
    if (this.#isClosed) throw fail('demo.failed', { reason: 'it was interrupted' });
  }
}
