/** A cluster of examples/braft, each node with a storage host of its own. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, writeFileSync } from 'node:fs';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

import { runCli } from '../../cli/run-cli.ts';
import { freePorts } from '../../setup/free-ports.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import type { BraftPrograms } from './braft-programs.ts';

export interface LoadOptions {
  readonly seconds: number;
  readonly writers?: number;
  readonly valueBytes?: number;
  readonly group?: string;
  /** Read back from every node, not only from the leader. */
  readonly everyNode?: boolean;
}

/** What `load` prints. */
export interface LoadResult {
  readonly acknowledged: number;
  readonly lost: number;
  readonly failed: number;
  /** In how many terms writes were acknowledged: one more for each election. */
  readonly terms: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly longestGapMs: number;
  readonly writesPerSecond: number;
}

export interface ClusterOptions {
  readonly groups?: readonly string[];
  /** More flags of every node, in which `{dir}` stands for the node's directory. */
  readonly flags?: readonly string[];
}

export class BraftCluster {
  readonly names = ['n1', 'n2', 'n3'];
  readonly data: string;
  readonly groups: readonly string[];
  readonly #programs: BraftPrograms;
  readonly #port: number;
  readonly #flags: readonly string[];
  /** By "n1 host" or "n1 node". */
  readonly #running = new Map<string, ChildProcess>();

  private constructor(
    programs: BraftPrograms,
    { data, port, groups = ['kv'], flags = [] }: { data: string; port: number } & ClusterOptions,
  ) {
    this.#programs = programs;
    this.data = data;
    this.#port = port;
    this.groups = groups;
    this.#flags = flags;
  }

  static async create(
    programs: BraftPrograms,
    options: ClusterOptions = {},
  ): Promise<BraftCluster> {
    const data = await mkdtemp(join(tmpdir(), 'quorumshift-braft-'));
    return new BraftCluster(programs, { ...options, data, port: await freePorts(3) });
  }

  directory(name: string): string {
    return join(this.data, name);
  }

  /** Returns the node's peer id in braft's form, `ip:port:index`. */
  peer(name: string): string {
    return `127.0.0.1:${this.#port + this.names.indexOf(name)}:0`;
  }

  /** Starts every node, each on a storage host of its own. */
  startAll(): void {
    for (const name of this.names) {
      this.startHost(name);
      this.startNode(name);
    }
  }

  startHost(name: string): void {
    const directory = this.directory(name);
    mkdirSync(directory, { recursive: true });
    const config = { stateDir: join(directory, 'state'), roots: [directory] };
    const socket = join(directory, 'host.sock');
    writeFileSync(join(directory, 'host.json'), JSON.stringify({ ...config, socket }));
    const program = resolve('bin/quorumshift.mjs');
    const args = [program, 'host', '--config', join(directory, 'host.json')];
    this.#start(`${name} host`, process.execPath, args);
  }

  /** Starts a node. @param storage braft's own files, or those that the storage host keeps */
  startNode(name: string, storage: 'plain' | 'host' = 'host', flags = this.#flags): void {
    const directory = this.directory(name);
    mkdirSync(directory, { recursive: true });
    const args = [
      `--peer=${this.peer(name)}`,
      `--peers=${this.names.map((other) => this.peer(other)).join(',')}`,
      `--groups=${this.groups.join(',')}`,
      `--data=${directory}/storage`,
    ];
    if (storage === 'host') args.push(`--member=${name}`, `--socket=${directory}/host.sock`);
    args.push(...flags.map((flag) => flag.replaceAll('{dir}', directory)));
    this.#start(`${name} node`, this.#programs.node, args);
  }

  pid(name: string): number {
    const pid = this.#running.get(name)?.pid;
    if (pid === undefined) throw new Error(`${name} does not run`);
    return pid;
  }

  /** Ends "n1 host" or "n1 node", and waits for its end. */
  async end(name: string, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    const child = this.#running.get(name);
    if (child === undefined) return;
    this.#running.delete(name);
    if (child.exitCode !== null || child.signalCode !== null) return;
    const ended = once(child, 'exit');
    child.kill(signal);
    await ended;
  }

  /** Waits until a process such as "n1 node" has ended by itself, and returns its exit code. */
  async ended(name: string): Promise<number | null> {
    const child = this.#running.get(name);
    if (child === undefined) return null;
    if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
    return child.exitCode;
  }

  /** Writes, and reads back all that this run and earlier ones were acknowledged. */
  async load(options: LoadOptions): Promise<LoadResult> {
    const { seconds, writers = 4, valueBytes = 128, group = this.groups[0] } = options;
    const keys = join(this.data, `acknowledged-${group}`);
    const every_node = options.everyNode ?? false;
    const flags = { seconds, writers, value_bytes: valueBytes, group, keys, every_node };
    const peers = this.names.map((name) => this.peer(name)).join(',');
    const args = Object.entries({ ...flags, peers }).map(([name, value]) => `--${name}=${value}`);
    const child = spawn(this.#programs.load, args, { stdio: ['ignore', 'pipe', 'ignore'] });
    let output = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => (output += text));
    await once(child, 'close');
    if (!output.startsWith('{'))
      throw new Error(`the load failed: ${output}\n${await this.logs()}`);
    return JSON.parse(output) as LoadResult;
  }

  /** The lines "name: value" of braft's own status page. */
  async status(name: string, group = this.groups[0]): Promise<ReadonlyMap<string, string>> {
    const [ip, port] = this.peer(name).split(':');
    const url = `http://${ip}:${port}/raft_stat/${group}?console=1`;
    const text = await (await fetch(url, { signal: AbortSignal.timeout(2000) })).text();
    const lines = text.split(/\r?\n/).map((line) => /^(\w+): *(.*?) *$/.exec(line));
    return new Map(lines.flatMap((found) => (found ? [[found[1] ?? '', found[2] ?? '']] : [])));
  }

  /** Whether the node has acknowledged one write. */
  async put(name: string, group: string): Promise<boolean> {
    const [ip, port] = this.peer(name).split(':');
    const body = JSON.stringify({ group, key: 'key', value: 'value' });
    const signal = AbortSignal.timeout(timeLimits.wait);
    const answer = await fetch(`http://${ip}:${port}/KeyValues/Put`, {
      method: 'POST',
      body,
      signal,
    });
    return ((await answer.json()) as { done: boolean }).done;
  }

  /** Lets a node take a snapshot, and waits for it. */
  async snapshot(name: string, group = this.groups[0]): Promise<void> {
    const [ip, port] = this.peer(name).split(':');
    const body = JSON.stringify({ group_id: group, peer_id: this.peer(name) });
    const headers = { 'content-type': 'application/json' };
    const url = `http://${ip}:${port}/CliService/snapshot`;
    const answer = await fetch(url, { method: 'POST', headers, body });
    if (!answer.ok) throw new Error(`${name} took no snapshot: ${await answer.text()}`);
  }

  async leader(group = this.groups[0]): Promise<string> {
    let leader = '';
    await this.until(`group ${group} has a leader`, async () => {
      for (const name of this.names) {
        const status = await this.status(name, group).catch(() => null);
        if (status?.get('state') === 'LEADER') leader = name;
      }
      return leader !== '';
    });
    return leader;
  }

  async until(what: string, isSo: () => Promise<boolean>): Promise<void> {
    const deadline = Date.now() + timeLimits.wait;
    while (!(await isSo().catch(() => false))) {
      if (Date.now() > deadline)
        throw new Error(`not within a minute: ${what}\n${await this.logs()}`);
      await new Promise((next) => setTimeout(next, 50));
    }
  }

  /** Runs `quorumshift replica <command> <group>/<name> <…>` on this node's storage host. */
  async replica(name: string, [command = '', ...rest]: readonly string[], group = 'kv') {
    const socket = ['--socket', join(this.directory(name), 'host-admin.sock')];
    const args = ['replica', command, `${group}/${name}`, ...rest, ...socket];
    const { code, stdout, stderr } = await runCli(args);
    if (code !== 0) throw new Error(`quorumshift ${args.join(' ')} failed: ${stderr}`);
    return stdout.toString('utf8');
  }

  /** Moves a replica to another place while it is written. */
  async migrate(name: string, uri: string, group = 'kv'): Promise<void> {
    for (const step of [['mirror', uri], ['prove'], ['cutover'], ['finalize']]) {
      await this.replica(name, step, group);
    }
  }

  /** Waits until the node has taken its storage back so often. */
  async handedBack(name: string, times = 1): Promise<void> {
    await this.until(`${name} takes its storage back`, async () => {
      const log = await readFile(join(this.directory(name), 'node.log'), 'utf8');
      return log.split('has taken its storage back').length > times;
    });
  }

  /** The end of each process's log. */
  async logs(): Promise<string> {
    const tails = [...this.names].flatMap((name) =>
      ['host', 'node'].map(async (kind) => {
        const file = join(this.directory(name), `${kind}.log`);
        const text = await readFile(file, 'utf8').catch(() => '');
        return `== ${name} ${kind}\n${text.split('\n').slice(-15).join('\n')}`;
      }),
    );
    return (await Promise.all(tails)).join('\n');
  }

  /** Ends all processes, nodes first, and deletes the data. */
  async remove(): Promise<void> {
    for (const kind of ['node', 'host']) {
      await Promise.all(this.names.map((name) => this.end(`${name} ${kind}`, 'SIGKILL')));
    }
    await rm(this.data, { recursive: true, force: true });
  }

  #start(name: string, command: string, args: readonly string[]): void {
    const [member = '', kind = ''] = name.split(' ');
    const log = openSync(join(this.directory(member), `${kind}.log`), 'a');
    const child = spawn(command, args, { stdio: ['ignore', log, log] });
    closeSync(log);
    this.#running.set(name, child);
  }
}
