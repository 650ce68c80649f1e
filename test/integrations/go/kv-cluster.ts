/** The cluster of examples/hashicorp-raft, as its users start it. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream, type WriteStream } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';

import { freePorts } from '../../setup/free-ports.ts';
import { proxyEnvironment } from '../../setup/process-environment.ts';
import { timeLimits } from '../../setup/time-limits.ts';

const threeFamilies = ['local', 'rocksdb', 'sqlite'];

const requestMs = 15_000;

/** How many lines of the cluster's log are kept in memory. The log file has all of them. */
const recentLines = 400;

export interface NodeStatus {
  readonly state: string;
  readonly term: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
}

export class KvCluster {
  /** The HTTP address of each member. */
  nodes: readonly string[];
  /** The cluster's first port. Node i serves Raft on port + 2i - 2, and HTTP on the next port. */
  readonly port: number;
  /** The directory with the cluster's data and `cluster.log`. */
  readonly data: string;
  readonly #launcher: ChildProcess;
  readonly #file: WriteStream;
  #log: string[] = [];
  #snapshotsInstalled = 0;
  /** The latest pid of each process, by names such as "n1 host". */
  readonly #pids = new Map<string, number>();
  /** How often each process has been started. */
  readonly #starts = new Map<string, number>();

  private constructor(
    launcher: ChildProcess,
    { port, data, voters }: { port: number; data: string; voters: number },
  ) {
    this.#launcher = launcher;
    this.data = data;
    this.port = port;
    this.#file = createWriteStream(join(data, 'cluster.log'));
    this.nodes = Array.from({ length: voters }, (_, i) => this.#addressOf(i));
    for (const stream of [launcher.stdout, launcher.stderr]) {
      if (stream !== null) createInterface(stream).on('line', (line) => this.#heard(line));
    }
  }

  /**
   * Launches the example cluster in a temporary directory.
   * @param families the initial backend family of each voter
   * @param trailingLogs entries that nodes keep after a snapshot; 0 is hashicorp/raft's default
   * @param electionTimeout such as "3s"; "0s" is hashicorp/raft's default of one second
   * @param spares how many more nodes run and wait to be added
   * @param checkout the directory with the example and the command of its storage hosts
   */
  static async start({
    families = threeFamilies,
    trailingLogs = 0,
    electionTimeout = '0s',
    spares = 0,
    checkout = '.',
  } = {}): Promise<KvCluster> {
    const port = await freePorts(2 * (families.length + spares));
    const data = await mkdtemp(join(tmpdir(), 'quorumshift-kv-'));
    const program = resolve(checkout, 'examples/hashicorp-raft/run.mjs');
    const args = ['--data', data, '--port', String(port), '--families', families.join()];
    args.push('--trailing-logs', String(trailingLogs), '--spares', String(spares));
    args.push('--election-timeout', electionTimeout);
    const launcher = spawn(process.execPath, ['--preserve-symlinks-main', program, ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: proxyEnvironment(),
    });
    return new KvCluster(launcher, { port, data, voters: families.length });
  }

  get names(): readonly string[] {
    return this.nodes.flatMap((_, i) => [`n${i + 1} host`, `n${i + 1} node`]);
  }

  /** The directory of a node such as "n1", for its storage host's sockets and its instances. */
  directory(node: string): string {
    return join(this.data, node);
  }

  /** The last lines of the cluster's log. */
  get log(): string {
    return this.#log.join('\n');
  }

  /** How often a node was brought up to date by a snapshot of its leader. */
  get snapshotsInstalled(): number {
    return this.#snapshotsInstalled;
  }

  /** Kills the process with SIGKILL, and waits until it has been restarted. */
  async kill(name: string): Promise<void> {
    const starts = this.#starts.get(name) ?? 0;
    this.signal(name, 'SIGKILL');
    await this.until(`${name} runs again`, async () => (this.#starts.get(name) ?? 0) > starts);
  }

  /** Sends a signal to the process. SIGSTOP makes it hang, and SIGCONT lets it continue. */
  signal(name: string, signal: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT'): void {
    const pid = this.#pids.get(name);
    if (pid === undefined) throw new Error(`${name} does not run`);
    process.kill(pid, signal);
  }

  async until(what: string, isSo: () => Promise<boolean>): Promise<void> {
    let deadline = Date.now() + timeLimits.wait;
    while (!(await isSo().catch(() => false))) {
      // With empty caches, Go takes minutes on a busy machine.
      const isBuilding = this.#pids.size === 0 && this.#launcher.exitCode === null;
      if (isBuilding) deadline = Date.now() + timeLimits.wait;
      if (Date.now() > deadline)
        throw new Error(`not within ${timeLimits.wait} ms: ${what}\n${this.log}`);
      await new Promise((next) => setTimeout(next, 50));
    }
  }

  /** Writes a key, and returns whether that was acknowledged. If not, it may still be applied. */
  async write(node: string, key: string, value: string): Promise<boolean> {
    const signal = AbortSignal.timeout(requestMs);
    try {
      const answer = await fetch(`${node}/kv/${key}`, { method: 'PUT', body: value, signal });
      return answer.status === 200;
    } catch {
      return false;
    }
  }

  async status(node: string, timeoutMs = requestMs): Promise<NodeStatus> {
    const signal = AbortSignal.timeout(timeoutMs);
    return (await (await fetch(`${node}/status`, { signal })).json()) as NodeStatus;
  }

  /** Requests `/snapshot` or `/leader-transfer` from a node, and returns whether it succeeded. */
  async ask(node: string, path: string): Promise<boolean> {
    const signal = AbortSignal.timeout(requestMs);
    const answer = await fetch(`${node}${path}`, { method: 'POST', signal }).catch(() => null);
    await answer?.body?.cancel();
    return answer?.status === 200;
  }

  /** Adds the next spare node as a non-voting member. */
  async addLearner(): Promise<void> {
    const next = this.nodes.length;
    const body = this.#memberOf(next, false);
    const [first = ''] = this.nodes;
    await this.until('a learner is added', async () => {
      const signal = AbortSignal.timeout(requestMs);
      return (await fetch(`${first}/members`, { method: 'POST', body, signal })).status === 200;
    });
    this.nodes = [...this.nodes, this.#addressOf(next)];
  }

  /**
   * Makes the leader add itself, which commits a configuration entry that changes nothing.
   * Returns true once that entry is committed.
   */
  async changeNothing(leader: string): Promise<boolean> {
    const body = this.#memberOf(Number(leader.slice(1)) - 1, true);
    const signal = AbortSignal.timeout(timeLimits.wait);
    const node = this.#addressOf(Number(leader.slice(1)) - 1);
    const answer = await fetch(`${node}/members`, { method: 'POST', body, signal });
    await answer.body?.cancel();
    return answer.status === 200;
  }

  #memberOf(i: number, voter: boolean): string {
    const address = `127.0.0.1:${this.port + 2 * i}`;
    return JSON.stringify({ id: `n${i + 1}`, address, voter });
  }

  #addressOf(i: number): string {
    return `http://127.0.0.1:${this.port + 2 * i + 1}`;
  }

  /** Returns the keys and values that this node has applied. */
  async local(node: string): Promise<Record<string, string>> {
    return (await (await fetch(`${node}/local`)).json()) as Record<string, string>;
  }

  /** Ends the cluster as Ctrl-C does, and returns the launcher's exit code. */
  async end(): Promise<number | null> {
    if (this.#launcher.exitCode !== null) return this.#launcher.exitCode;
    const ended = once(this.#launcher, 'exit') as Promise<[number | null]>;
    this.#launcher.kill('SIGINT');
    const [code] = await ended;
    this.#file.end();
    return code;
  }

  /** Stops the cluster, and removes its data. */
  async stop(): Promise<number | null> {
    const code = await this.end();
    await rm(this.data, { recursive: true, force: true });
    return code;
  }

  #heard(line: string): void {
    this.#log.push(line);
    if (this.#log.length > 2 * recentLines) this.#log = this.#log.slice(-recentLines);
    this.#file.write(`${new Date().toISOString()} ${line}\n`);
    if (line.includes('Installed remote snapshot')) this.#snapshotsInstalled += 1;
    const [, name, pid] = /^(n\d (?:host|node)) runs, pid (\d+)$/.exec(line) ?? [];
    if (name === undefined) return;
    this.#pids.set(name, Number(pid));
    this.#starts.set(name, (this.#starts.get(name) ?? 0) + 1);
  }
}
