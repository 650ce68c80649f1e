import { execFile } from 'node:child_process';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { describe, expect, test } from 'vitest';

import { whyNoPrivateNetwork } from '../../worker/dev/private-network.ts';
import { runCli } from '../cli/run-cli.ts';
import { missing } from '../setup/toolchain.ts';
import { makeDevPlace, pidsNaming, startDev } from './support/dev-process.ts';
import { eventually } from './support/migration-environment.ts';

const run = promisify(execFile);
const noHooks = { stop: 'none', repoint: 'none', start: 'none', probe: 'none' };

describe.skipIf(missing('temporal'))('dev', () => {
  test('whose agent cannot start exits with the reason, and stops its server', async () => {
    const place = await makeDevPlace();
    await mkdir(place.stateDir);
    await writeFile(join(place.stateDir, 'agent-id'), 'no uuid');
    await expect(startDev(place)).rejects.toThrow('error [config.invalid]');
    expect(await pidsNaming(place.root)).toEqual([]);
  });

  test('replaces a killed dev and keeps its tokens, but is refused beside a running one', async () => {
    const place = await makeDevPlace();
    const killed = await startDev(place);
    const made = await place.cli('token', 'create', 'ada', '--role', 'view', '-o', 'json');
    await killed.end('SIGKILL');
    const dev = await startDev(place);
    const { secret } = JSON.parse(made.stdout.toString('utf8')) as { secret: string };
    const headers = { authorization: `Bearer ${secret}` };
    expect((await fetch(`${dev.api}/v1/hosts`, { headers })).status).toBe(200);
    expect((await fetch(`${dev.api}/v1/hosts`)).status).toBe(401);

    await expect(startDev(place)).rejects.toThrow(/error \[dev\.running\].*pid \d+/);

    expect(await dev.end('SIGTERM')).toEqual([0, null]);
    expect(await pidsNaming(place.root)).toEqual([]);
  });

  test('starts its own server if TEMPORAL_ADDRESS names its own address, and exits when that server is killed', async () => {
    const place = await makeDevPlace();
    const dev = await startDev(place, { TEMPORAL_ADDRESS: `127.0.0.1:${place.port}` });
    expect((await place.cli('list')).code).toBe(0);
    // The agent's command names no place; the server's has its database.
    const server = Math.max(...(await pidsNaming(`${place.stateDir}/temporal-`)));
    process.kill(server, 'SIGKILL');
    expect(await dev.ended).toEqual([7, null]);
    expect(dev.said()).toMatch(/\(process \d+\) has exited/);

    const elsewhere = startDev(place, { TEMPORAL_ADDRESS: `127.0.0.1:${place.port + 1}` });
    await expect(elsewhere).rejects.toThrow(/error \[dev\.server-away\].*unset TEMPORAL_ADDRESS/s);
  });

  test('takes orders only from its own account, whose commands find its key [OPS-8]', async () => {
    const place = await makeDevPlace({ hooks: noHooks, mayNotLook: 'pass-over' });
    const dev = await startDev(place);
    await mkdir(join(place.root, 'a'));
    await run('tar', ['xzf', 'test/fixtures/braft/node-clean.tar.gz', '-C', join(place.root, 'a')]);
    const sides = ['--source', `local://${place.root}/a`, '--target', `sqlite://${place.root}/b`];
    const start = ['start', 'kv/n1', '--host', 'm1', ...sides, '--soak', '0', '--wait'];
    // Another account has another cache, and so does not find the key.
    const env = { TEMPORAL_ADDRESS: `127.0.0.1:${place.port}`, QUORUMSHIFT_CACHE: place.root };
    const { stdout, stderr } = await runCli(start, { env });
    expect(stdout.toString() + stderr).toMatch(/no valid signed start/);
    expect(await place.cli(...start)).toMatchObject({ code: 0 });

    if (process.getuid?.() === 0 && (await whyNoPrivateNetwork()) === null) {
      const curl = (port: number, uid: number) =>
        run('/usr/bin/curl', ['-s', '--noproxy', '*', `127.0.0.1:${port}`], { uid, cwd: '/' });
      await curl(place.port + 1, 0);
      await expect(curl(place.port + 1, 65_534)).rejects.toThrow('Command failed');
    }
    await dev.end('SIGTERM');
  });

  test('uses the namespace that TEMPORAL_NAMESPACE names, and waits for one that ends', async () => {
    const place = await makeDevPlace();
    const first = await startDev(place, { TEMPORAL_NAMESPACE: 'storage' });
    const { stdout } = await place.cli('doctor', '--namespace', 'storage');
    expect(stdout.toString('utf8')).toContain('namespace "storage"');
    expect(stdout.toString('utf8')).toContain('agent of m1: answers');
    const ended = first.end('SIGTERM');
    const second = await startDev(place, { TEMPORAL_NAMESPACE: 'storage' });
    expect(await ended).toEqual([0, null]);
    expect((await place.cli('list', '--namespace', 'storage')).code).toBe(0);
    await second.end('SIGTERM');
  });

  test('reports an agent that dies repeatedly in a step, and so does status', async () => {
    const place = await makeDevPlace();
    const stop = join(place.root, 'stop');
    await writeFile(stop, '#!/bin/sh\nkill -9 $PPID\nsleep 1\n', { mode: 0o755 });
    const hooks = { ...noHooks, stop: { exec: [stop] } };
    const settings = { host: 'm1', stateDir: place.stateDir, roots: [place.root], hooks };
    await writeFile(
      join(place.root, 'agent.json'),
      JSON.stringify({ ...settings, reserveBytes: 0 }),
    );
    const dev = await startDev(place);
    const instance = `local://${place.root}/a`;
    await mkdir(join(place.root, 'a'));
    await run('tar', ['xzf', 'test/fixtures/braft/node-clean.tar.gz', '-C', join(place.root, 'a')]);
    const to = ['--source', instance, '--target', `sqlite://${place.root}/b`];
    expect((await place.cli('start', 'kv/n1', '--host', 'm1', ...to)).code).toBe(0);
    const told = /the agent of m1 has exited 3 times in a minute: killed by SIGKILL/;
    await eventually('a status that says it', async () =>
      told.test((await place.cli('status', 'kv/n1')).stdout.toString('utf8')),
    );
    expect(dev.said()).toMatch(told);
    expect((await place.cli('journal', 'kv/n1')).stdout.toString('utf8')).toContain('stop');
    await dev.end('SIGTERM');
  });
});
