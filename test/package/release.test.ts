/** The release archive, and its agent as a container would run it. */
import { execFile, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, open, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import {
  eventually,
  MigrationEnvironment,
  statusOf,
} from '../e2e/support/migration-environment.ts';
import { freePort } from '../setup/free-ports.ts';
import { mayMount } from '../setup/may-mount.ts';
import { releaseArchive } from '../setup/release-archive.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';

const run = promisify(execFile);

describe.skipIf(missing('temporal'))('the release archive', { timeout: timeLimits.journey }, () => {
  let root = '';
  const inRelease = (path: string) => join(root, 'quorumshift', path);

  beforeAll(async () => {
    root = await mkdtemp(join(tmpdir(), 'quorumshift-release-'));
    const archive = await releaseArchive(root);
    await run('sha256sum', ['--check', `${archive}.sha256`], { cwd: root });
    await run('sh', ['-c', 'sha256sum --check quorumshift-client-*.tgz.sha256'], { cwd: root });
    await run('tar', ['-xzf', archive], { cwd: root });
  }, timeLimits.journey);

  afterAll(() => rm(root, { recursive: true }));

  test('has the versions of the lock file, and no development tool', async () => {
    const { packages } = JSON.parse(await readFile('package-lock.json', 'utf8')) as {
      packages: Record<
        string,
        { version: string; dev?: boolean; optional?: boolean; devOptional?: boolean }
      >;
    };
    for (const [path, { version, dev = false, optional, devOptional }] of Object.entries(
      packages,
    )) {
      const manifest = inRelease(join(path, 'package.json'));
      if (!(optional ?? devOptional)) expect(existsSync(manifest), path).toBe(!dev);
      if (existsSync(manifest))
        expect(JSON.parse(await readFile(manifest, 'utf8'))).toMatchObject({ version });
    }
  });

  test.runIf(mayMount())(
    'its agent, in PID and mount namespaces of its own, notices an open file outside them, and migrates [CUT-7]',
    async () => {
      const environment = await MigrationEnvironment.create(await sharedTemporal());
      const config = JSON.parse(await readFile(environment.configFile, 'utf8'));
      await writeFile(environment.configFile, JSON.stringify({ ...config, mayNotLook: 'refuse' }));
      const listen = `127.0.0.1:${await freePort()}`;
      const namespaces = ['--pid', '--mount', '--mount-proc', '--kill-child'];
      const command = [
        inRelease('bin/quorumshift'),
        'agent',
        '--config',
        environment.configFile,
        '--listen',
        listen,
      ];
      const agent = spawn('unshare', [...namespaces, ...command], {
        env: { ...process.env, ...environment.env },
        stdio: 'ignore',
      });
      onTestFinished(async () => {
        agent.kill('SIGKILL');
        await environment.close();
      });
      await eventually('the agent is ready', () =>
        fetch(`http://${listen}/readyz`).then(
          ({ ok }) => ok,
          () => false,
        ),
      );
      const [source, target] = [
        await environment.unpack('node-killed', 'a'),
        environment.uri('rocksdb', 'b'),
      ];
      const before = await environment.digest(source);
      const held = await open(join(environment.data, 'a/raft_meta/raft_meta'), 'r+');
      const { client, replica } = environment;
      await client.start(environment.input({ source, target }));
      const { reason } = await eventually('the migration is held', async () => {
        const { waiting } = await statusOf(client, replica);
        return waiting?.kind === 'held' && waiting;
      });
      expect(reason).toContain('raft_meta');
      await held.close();
      await client.resume(replica);
      expect(await environment.outcome()).toMatchObject({ outcome: 'finalized' });
      expect((await environment.digest(target)).root).toBe(before.root);
    },
  );
});
