/** An operator who runs `quorumshift migrate`, while a client writes and the quorum is watched. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

import { expect, onTestFinished } from 'vitest';

import type { resultOf } from '../../../cli/migrate/migrate-text.ts';
import { eventually } from '../support/eventually.ts';
import type { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';

export const patienceMs = 600_000;

/** In a namespace of processes, so that a kill ends all of them, as closing a laptop does. */
export function startMigrate({ network }: InstalledCluster, words: string) {
  const [program, ...args] = network.operator.command(
    ...'env -u TEMPORAL_ADDRESS unshare --pid --kill-child --mount-proc'.split(' '),
    process.execPath,
    resolve('bin/quorumshift.mjs'),
    ...`migrate --state-dir state -o json ${words}`.split(' '),
  );
  const child = spawn(program, args);
  const said = { out: '', text: '' };
  child.stdout.on('data', (text) => (said.out += String(text)));
  child.stderr.on('data', (text) => (said.text += String(text)));
  const ended = once(child, 'close').then(([code]) => ({ code: code as number, ...said }));
  const kill = async () => void (child.kill('SIGKILL') && (await ended));
  onTestFinished(async ({ task }) => {
    await kill();
    if (task.result?.state === 'fail') console.log(`migrate ${words}\n${said.text}`);
  });
  return {
    said,
    ended,
    kill,
    /** Fails at once if the command ends first. */
    before: <T>(awaited: Promise<T>) =>
      Promise.race([awaited, ended.then(({ text }) => Promise.reject(new Error(text)))]),
    result: async () => {
      expect((await ended).code, said.text).toBe(0);
      return JSON.parse(said.out) as ReturnType<typeof resultOf>;
    },
  };
}

/**
 * Makes the next server that stops, or starts, hang there until `/run/hold` is gone.
 * @returns a function that waits for that server
 */
export async function holdNext(cluster: InstalledCluster, at: 'ExecStopPost' | 'ExecStartPre') {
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
    const held = await eventually('a stopped server', look, patienceMs);
    for (const other of servers) if (other !== held) await other.run('rm /run/hold');
    return held;
  };
}

export function untilRescued(server: Machine): Promise<void> {
  return server.until(`journalctl -b -u quorumshift-migrate | grep 'is running again'`);
}

/** @returns a function that ends the writes, and checks them and the quorum */
export function underWrites(cluster: InstalledCluster, each = async () => {}) {
  // A standby still votes while it has no connection to an active server.
  const path =
    cluster.program === 'vault' ? 'sys/health?standbyok=true&haunhealthycode=200' : 'status/leader';
  const ending = new AbortController();
  const serving: number[] = [];
  const writing = (async () => {
    for (; !ending.signal.aborted; await delay(500)) {
      const answers = await Promise.all(
        cluster.servers.map(({ name }) => cluster.call(name, path)),
      );
      serving.push(answers.filter((answer) => answer !== null).length);
      await each();
      await cluster.write();
    }
  })();
  onTestFinished(() => ending.abort());
  return async () => {
    ending.abort();
    await writing;
    expect(Math.min(...serving)).toBe(2);
    expect(cluster.acknowledged.length).toBeGreaterThan(10);
    await expect.poll(() => cluster.lostKeys(), { timeout: 60_000 }).toEqual([]);
  };
}

export async function expectUninstalled({ servers }: InstalledCluster): Promise<void> {
  for (const server of servers) {
    const found = 'find /opt /etc/systemd /sys/fs/cgroup -name "quorumshift-migrate*"';
    expect(await server.run(`${found} 2>/dev/null || true`)).toBe('');
  }
}
