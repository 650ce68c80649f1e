/** An operator who runs `quorumshift migrate`, while a client writes and the quorum is watched. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

import { expect, onTestFinished } from 'vitest';

import type { Result } from '../../../cli/migrate/text/result-text.ts';
import { hasVaultApi } from '../../../core/raft/programs.ts';
import { quoted } from '../../../core/text/shell-word.ts';
import { productCache } from '../../../worker/dev/product-cache.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { toolchains } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import type { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';

export const patienceMs = timeLimits.journey;

/** Returns the paths to share with a machine on which the command itself runs. */
export const installation = () => ({
  '/srv/quorumshift': process.cwd(),
  '/srv/node': process.execPath,
  '/srv/temporal': process.env[toolchains.temporal] ?? '',
  '/root/.cache/quorumshift/uploads': uploads(),
});

/**
 * Returns the operator's own cache of uploads, and creates it if needed. With that cache, the
 * machine need not pack the agent again.
 */
function uploads(): string {
  const directory = join(productCache(process.env), 'uploads');
  mkdirSync(directory, { recursive: true });
  return directory;
}

interface Shell {
  readonly variables?: Record<string, string>;
  readonly bin?: string;
  readonly node?: string;
  /** Runs the command, in the mount namespace that it has for itself. */
  readonly prefix?: readonly string[];
}

/**
 * Returns the prefix that runs a command with the cluster's variables. It uses a PID namespace, so
 * that a kill ends all of the command's processes, as closing a laptop does.
 */
function inShell(cluster: InstalledCluster, variables = {}): string[] {
  const set = Object.entries({ ...cluster.variables, ...variables }).map((pair) => pair.join('='));
  return [
    'env',
    '-u',
    'TEMPORAL_ADDRESS',
    ...set,
    ...'unshare --pid --kill-child --mount-proc'.split(' '),
  ];
}

export function startMigrate(
  cluster: InstalledCluster,
  words: string,
  {
    variables,
    bin = resolve('bin/quorumshift.mjs'),
    node = process.execPath,
    prefix = [],
  }: Shell = {},
) {
  const state = words.includes('--state-dir') ? '' : '--state-dir state ';
  const args = `migrate ${state}-o json ${words}`.split(' ');
  return started(
    words,
    cluster.network.operator.command(...inShell(cluster, variables), ...prefix, node, bin, ...args),
  );
}

/**
 * Starts `quorumshift migrate` on a terminal. Everything that it prints is in `out`.
 * @param server has the {@link installation}
 */
export function onTerminal(cluster: InstalledCluster, words: string, server?: Machine) {
  const program = server
    ? '/srv/node /srv/quorumshift'
    : `${quoted(process.execPath)} ${quoted(process.cwd())}`;
  const line = `stty cols 160 rows 40; TERM=xterm ${program}/bin/quorumshift.mjs migrate --state-dir state ${words}`;
  const script = ['script', '-qfec', line, '/dev/null'];
  const token = Object.entries(cluster.variables)
    .filter(([name]) => name.endsWith('TOKEN'))
    .map((pair) => pair.join('='));
  return started(
    words,
    server
      ? server.command(...token, 'QUORUMSHIFT_TEMPORAL_BIN=/srv/temporal', ...script)
      : cluster.network.operator.command(...inShell(cluster), ...script),
  );
}

export function started(words: string, [program, ...args]: [string, ...string[]]) {
  // A session of its own has no terminal on which to ask for a password.
  const child = spawn(program, args, { detached: true });
  const said = { out: '', text: '' };
  child.stdout.on('data', (text) => (said.out += String(text)));
  child.stderr.on('data', (text) => (said.text += String(text)));
  const ended = once(child, 'close').then(([code]) => ({ code: code as number, ...said }));
  const kill = async () => void (child.kill('SIGKILL') && (await ended));
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail' && child.exitCode === null && child.signalCode === null) {
      // Shows where it is stuck, on whichever machine.
      const listed = ['-eH', '--cols', '200', '-o', 'pid,stat,wchan:20,etime,time,args'];
      said.text += spawnSync('ps', listed, { encoding: 'utf8' }).stdout;
      // Its children outlive it until their machine stops, and keep the pipes open.
      for (const pipe of [child.stdout, child.stderr]) pipe.destroy();
    }
    await kill();
    // Without what was drawn on the alternate screen.
    const scrollback = said.out.replaceAll(/.\[\?1049h[^]*?.\[\?1049l/g, '').slice(-20_000);
    if (task.result?.state === 'fail' || process.env['QUORUMSHIFT_SHOW_OUTPUT'] === '1')
      console.log(`${words}\n${said.text}${scrollback}`);
  });
  /** Waits for `awaited`, but fails at once if the command ends first. */
  const before = <T>(awaited: Promise<T>) =>
    Promise.race([
      awaited,
      ended.then(({ text }) => Promise.reject(new Error(`it has ended: ${text}`))),
    ]);
  const until = (text: string) =>
    before(
      eventually(text, async () => `${said.out}${said.text}`.includes(text), {
        limitMs: patienceMs,
      }),
    );
  return {
    pid: child.pid,
    said,
    ended,
    kill,
    before,
    until,
    answer: async (question: string, line: string) => {
      await until(question);
      child.stdin.write(`${line}\n`);
    },
    result: async () => {
      expect((await ended).code, said.text).toBe(0);
      return JSON.parse(said.out) as Result;
    },
  };
}

/**
 * Makes the next server that stops, or starts, hang there until `/run/hold` is gone.
 * @returns a function that waits for that server
 */
export async function holdNext(
  cluster: Pick<InstalledCluster, 'servers' | 'program'>,
  at: 'ExecStopPost' | 'ExecStartPre',
) {
  const { servers, program } = cluster;
  const wait = 'while [ -e /run/hold ]; do touch /run/held; sleep 0.2; done';
  for (const server of servers) {
    const settings = `[Service]\nTimeoutSec=600\n${at}=+/bin/sh -c '${wait}'\n`;
    await server.write(`/run/systemd/system/${program}.service.d/hold.conf`, settings);
    await server.run('rm -f /run/held; touch /run/hold; systemctl daemon-reload');
  }
  return async (): Promise<Machine> => {
    const look = async () => {
      const seen = await Promise.all(servers.map((one) => one.attempt('test -e /run/held')));
      return servers.find((_, i) => seen[i]?.code === 0);
    };
    const held = await eventually('a stopped server', look, { limitMs: patienceMs });
    for (const other of servers) if (other !== held) await other.run('rm /run/hold');
    return held;
  };
}

export function untilRescued(server: Machine): Promise<void> {
  return server.until(`journalctl -b -u quorumshift-migrate | grep 'is running again'`);
}

/**
 * Keeps writing to the cluster, and counts the servers that answer before each write.
 * @returns a function that ends the writes, and checks them and the quorum
 */
export function underWrites(cluster: InstalledCluster) {
  // A standby still votes while it has no connection to an active server.
  const path = hasVaultApi(cluster.program)
    ? 'sys/health?standbyok=true&haunhealthycode=200'
    : 'status/leader';
  const ending = new AbortController();
  const serving: number[] = [];
  const silences: string[] = [];
  const writing = (async () => {
    for (; !ending.signal.aborted; await delay(1_000)) {
      const asked = new Date().toISOString();
      const answers = await Promise.all(
        cluster.servers.map(({ name }) => cluster.call(name, path)),
      );
      const silent = cluster.servers.filter((_, i) => answers[i] === null).map(({ name }) => name);
      serving.push(answers.length - silent.length);
      if (silent.length > 0) silences.push(`${asked} ${cluster.program} on ${silent.join(', ')}`);
      await cluster.write();
    }
  })();
  onTestFinished(() => ending.abort());
  return async () => {
    ending.abort();
    await writing;
    expect(Math.min(...serving), `no answer:\n${silences.join('\n')}`).toBe(2);
    expect(cluster.acknowledged.length).toBeGreaterThan(10);
    await expect.poll(() => cluster.lostKeys()).toEqual([]);
  };
}

export async function expectUninstalled({ servers }: InstalledCluster): Promise<void> {
  for (const server of servers) {
    const found =
      'find /opt /usr/local/lib /run/quorumshift-migrate /etc/systemd /sys/fs/cgroup -name "quorumshift-migrate*"';
    expect(await server.run(`${found} 2>/dev/null || true`)).toBe('');
  }
}
