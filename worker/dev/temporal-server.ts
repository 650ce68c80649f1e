/**
 * A Temporal development server as a child process, for `quorumshift dev` and for tests. It listens
 * on the loopback interface alone and keeps its state in one SQLite file, synced on every commit:
 * what the server has acknowledged survives `kill -9` and a power loss. Production uses a Temporal
 * cluster or Temporal Cloud instead; only the address and credentials change.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { chmod, open, readFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { dirname } from 'node:path';

import { Connection } from '@temporalio/client';

import { fail, messageOf } from '../../core/errors.ts';
import { searchAttributeNames } from '../../core/temporal/search-attributes.ts';
import { processStat, programOf } from '../../storage/os/process-info.ts';
import { proxyChannelArgs } from '../temporal/grpc-proxy.ts';
import { portHolder, type PortHolder } from './port-holder.ts';
import { spawnPrivately, spawnTied } from './private-network.ts';

const loopback = '127.0.0.1';

/**
 * How long the server may take to start. A cold start takes 1–2 s, and up to ten times as long on a
 * fully loaded machine.
 */
const startTimeoutMs = 60_000;

/**
 * How often a start is tried if a port was taken. The server needs about ten, and another socket
 * may take one between its choice and its use. It may also choose the frontend's port for itself.
 */
const startsOnTakenPort = 3;

/** Pause between two attempts to reach the starting server. */
const pollMs = 50;

/** Bytes of the server's last output that go into an error. */
const lastWordsBytes = 2_000;

/**
 * How long the server may take to stop. A clean shutdown takes 2 to 3.5 s; after this it is killed.
 */
const stopTimeoutMs = 15_000;

/**
 * Makes the server look for tasks more often. Each shard of a server looks for new tasks at most 20
 * times a second, and this server has one. Every workflow task, activity and signal would wait up
 * to 50 ms for its turn.
 */
const oneShardSettings = { 'history.transferProcessorMaxPollRPS': 1_000 };

/**
 * Enables eager activities. A fleet's orders then do not wait for its clusters' reports
 * (docs/operate/production.md).
 */
const eagerSettings = { 'system.enableActivityEagerExecution': true };

export interface TemporalServerOptions {
  /** The `temporal` program, from {@link findTemporalBinary}. */
  readonly bin: string;
  /**
   * SQLite file with the server's whole state; created if absent. Its directory must exist. The
   * server's output goes to a file beside it, `<dbFile>.log`, which is overwritten.
   */
  readonly dbFile: string;
  /** The frontend port. Defaults to a free port. */
  readonly port?: number;
  /** The port of the web UI. If absent, there is no UI. */
  readonly uiPort?: number;
  readonly namespace?: string;
  /** The server's own settings, by the names of its dynamic configuration. */
  readonly settings?: Readonly<Record<string, number | boolean>>;
  /** Other users cannot reach it (private-network.ts). */
  readonly isPrivate?: boolean | undefined;
  /** It ends with this process, however that ends. A private server always does. */
  readonly isTied?: boolean | undefined;
  /** Called for each start as soon as the process exists, which is seconds before it answers. */
  readonly onSpawn?: (pid: number) => void;
}

export interface TemporalServer {
  /** The server's address, as `127.0.0.1:<port>`. */
  readonly address: string;
  readonly namespace: string;
  readonly uiUrl: string | null;
  readonly pid: number;
  /** Resolves when the process has ended, for whatever reason. */
  readonly exited: Promise<void>;
  /** Sends SIGTERM, then waits until the process has ended and its port and file are free. */
  stop(): Promise<void>;
  /** Sends SIGKILL, then waits until the process has ended. */
  kill(): Promise<void>;
}

/**
 * Starts a server and resolves when its namespace and search attributes answer.
 * @throws `temporal.start-failed` with the server's last output
 */
export async function startTemporalServer(options: TemporalServerOptions): Promise<TemporalServer> {
  for (let starts = 1; ; starts += 1) {
    try {
      return await startOnce(options);
    } catch (error) {
      const isTaken = messageOf(error).includes('bind: address already in use');
      if (!isTaken || starts === startsOnTakenPort) throw error;
    }
  }
}

async function startOnce(options: TemporalServerOptions): Promise<TemporalServer> {
  const port = await requireFree(options.port ?? 0, options.bin);
  if (options.uiPort !== undefined) await requireFree(options.uiPort, options.bin);
  const namespace = options.namespace ?? 'default';
  const logFile = `${options.dbFile}.log`;
  const output = await open(logFile, 'w');
  const args = serverArguments({ ...options, port, namespace });
  const child = await spawnServer(args, { ...options, port, outputFd: output.fd });
  let spawnProblem = '';
  const exited = new Promise<void>((resolve) => {
    child.once('exit', () => resolve());
    child.once('error', (error) => {
      spawnProblem = error.message;
      resolve();
    });
  });
  if (child.pid !== undefined) options.onSpawn?.(child.pid);
  await output.close();
  // An exit in between, such as Ctrl-C during startup, would never call stop().
  const endToo = () => child.kill('SIGTERM');
  process.once('exit', endToo);
  void exited.then(() => process.off('exit', endToo));
  const end = async (signal: NodeJS.Signals): Promise<void> => {
    child.kill(signal);
    const hard = setTimeout(() => child.kill('SIGKILL'), stopTimeoutMs);
    await exited;
    clearTimeout(hard);
  };
  const address = `${loopback}:${port}`;
  const problem = await waitUntilReady({ address, namespace, exited });
  if (problem !== null || child.pid === undefined) {
    await end('SIGKILL');
    const said = spawnProblem === '' ? await lastWordsOf(logFile) : spawnProblem;
    const reason = `${problem ?? 'it has no process'}. ${said}`.trim();
    throw fail('temporal.start-failed', { binary: options.bin, address, reason });
  }
  // Histories have signed orders and the errors of hooks. The server must create its files itself.
  for (const ending of ['', '-wal', '-shm', '.log'])
    await chmod(options.dbFile + ending, 0o600).catch(() => {});
  return {
    address,
    namespace,
    uiUrl: options.uiPort === undefined ? null : `http://${loopback}:${options.uiPort}`,
    pid: child.pid,
    exited,
    stop: () => end('SIGTERM'),
    kill: () => end('SIGKILL'),
  };
}

function requireFree(port: number, binary: string): Promise<number> {
  return freePort(port).catch(async (cause: unknown) => {
    const said = messageOf(cause);
    const holder = await portHolder(port);
    const reason = holder === null ? said : `${said}: ${holderText(holder)}`;
    const address = `${loopback}:${port}`;
    throw fail('temporal.start-failed', { binary, address, reason }, { cause });
  });
}

/**
 * The server writes to a file, so that it can survive a killed parent. It has its own process
 * group, so that Ctrl-C reaches only this process, and the workers stop before their server.
 */
async function spawnServer(
  args: readonly string[],
  options: TemporalServerOptions & { readonly port: number; readonly outputFd: number },
): Promise<ChildProcess> {
  const { bin, outputFd, port, uiPort } = options;
  const ports = uiPort === undefined ? [port] : [port, uiPort];
  if (options.isPrivate) return spawnPrivately([bin, ...args], { ports, outputFd });
  if (options.isTied) return spawnTied([bin, ...args], outputFd);
  return spawn(bin, args, { detached: true, stdio: ['ignore', outputFd, outputFd] });
}

function holderText({ pid }: PortHolder): string {
  return `process ${pid} holds it (${programOf(pid)})`;
}

/**
 * Stops the server on the port, if {@link startTemporalServer} started it on this same file and its
 * parent was killed. Returns its process id, or null if there is no such server.
 */
export async function endLeftServer(options: {
  readonly dbFile: string;
  readonly port: number;
}): Promise<number | null> {
  const holder = options.port === 0 ? null : await portHolder(options.port);
  if (holder === null) return null;
  const { pid, command } = holder;
  const file = command[command.indexOf('--db-filename') + 1];
  if (!command.includes('start-dev') || file !== options.dbFile) return null;
  const parent = (await processStat(pid))?.parent ?? 0;
  const parentCommand = await readFile(`/proc/${parent}/cmdline`, 'utf8').catch(() => '');
  // A dev of an earlier release holds no lock on the directory.
  if (parentCommand.split('\0').includes('dev')) {
    throw fail('dev.running', { stateDir: dirname(file), holder: `pid ${parent}` });
  }
  process.kill(pid, 'SIGTERM');
  const killAtMs = performance.now() + stopTimeoutMs;
  while (!['Z', undefined].includes((await processStat(pid))?.state)) {
    if (performance.now() > killAtMs) process.kill(pid, 'SIGKILL');
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
  return pid;
}

function serverArguments(
  options: TemporalServerOptions & { readonly port: number; readonly namespace: string },
): string[] {
  const flags = {
    '--ip': loopback,
    '--port': `${options.port}`,
    '--db-filename': options.dbFile,
    '--namespace': options.namespace,
    '--log-level': 'warn',
  };
  const settings = { ...oneShardSettings, ...eagerSettings, ...options.settings };
  return [
    'server',
    'start-dev',
    ...Object.entries(flags).flat(),
    ...(options.uiPort === undefined ? ['--headless'] : ['--ui-port', `${options.uiPort}`]),
    // Without a write-ahead log each workflow step costs 4 times as much.
    ...['journal_mode=WAL', 'synchronous=FULL'].flatMap((pragma) => ['--sqlite-pragma', pragma]),
    ...Object.entries(settings).flatMap(([name, value]) => [
      '--dynamic-config-value',
      `${name}=${value}`,
    ]),
    ...searchAttributeNames.flatMap((name) => ['--search-attribute', `${name}=Keyword`]),
    // The server obeys these options, not somebody's client profile.
    '--disable-config-env',
    '--disable-config-file',
  ];
}

/** The end of the server's output, for an error message. A panic's stacks would hide its cause. */
export async function lastWordsOf(path: string): Promise<string> {
  const text = await readFile(path, 'utf8').catch(() => '');
  const [beforeStacks = ''] = text.split(/^goroutine \d+ /m, 1);
  return beforeStacks.slice(-lastWordsBytes).trim();
}

/** Waits for the starting server. Null when the server answers, else why not. */
async function waitUntilReady(options: {
  readonly address: string;
  readonly namespace: string;
  readonly exited: Promise<void>;
}): Promise<string | null> {
  const { address, namespace } = options;
  const ended = options.exited.then(() => 'ended' as const);
  const deadline = performance.now() + startTimeoutMs;
  for (;;) {
    const answer = askForEverything(address, namespace).then(
      () => null,
      (error: unknown) => (error instanceof Error ? error : new Error(String(error))),
    );
    const problem = await Promise.race([answer, ended]);
    if (problem === null) return null;
    if (problem === 'ended') return 'the process has exited';
    if (performance.now() > deadline) {
      return `no answer within ${startTimeoutMs / 1000} s: ${problem.message}`;
    }
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
}

/** Resolves when the namespace is there and every search attribute can be used. */
async function askForEverything(address: string, namespace: string): Promise<void> {
  const connection = await Connection.connect({
    address,
    connectTimeout: 2_000,
    channelArgs: { 'grpc.initial_reconnect_backoff_ms': pollMs, ...proxyChannelArgs(address) },
  });
  try {
    await connection.workflowService.describeNamespace({ namespace });
    const answer = await connection.operatorService.listSearchAttributes({ namespace });
    const missing = searchAttributeNames.filter((name) => !(name in answer.customAttributes));
    if (missing.length > 0) throw new Error(`search attributes missing: ${missing.join(', ')}`);
  } finally {
    await connection.close();
  }
}

/** Whether a server could be started at the port now. */
export function isFreePort(port: number): Promise<boolean> {
  return freePort(port).then(
    () => true,
    () => false,
  );
}

/**
 * The requested port, or a free one for 0. Listening on it briefly proves that it is free, so that
 * another server's response is not mistaken for this one's. Another process may still take the port
 * before the server does.
 */
export async function freePort(wanted: number): Promise<number> {
  const server = createServer();
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(wanted, loopback, () => resolve());
  });
  const address = server.address();
  await new Promise((resolve) => server.close(resolve));
  if (address === null || typeof address === 'string') throw new TypeError('no TCP address');
  return address.port;
}
