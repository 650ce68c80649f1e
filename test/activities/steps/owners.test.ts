/** Owner, group and permissions go with a replica's state; on the real disk. */
import { execFile } from 'node:child_process';
import { chmod, lstat, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';

import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import type { InstanceUris } from '../../../storage/contracts.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { giveAccess } from '../../../storage/files/node-file-access.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { appendOf, snapshotOf, voteA } from '../../../storage/testing/conformance-env.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import { runCli } from '../../cli/run-cli.ts';
import { machineContext, MachineDriver, migrationInput } from './machine-driver.ts';

const families = defaultFamilies();
const isRoot = process.geteuid?.() === 0;
/** Of a service, where this process may give files away. */
const uid = isRoot ? 64_001 : (process.geteuid?.() ?? 0);
const gid = isRoot ? 64_002 : (process.getegid?.() ?? 0);
let root = '';
let first: InstanceUris;

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorumshift-owners-'));
  await chmod(root, 0o755);
  await mkdir(join(root, 'data'));
  first = families.expand(`local://${root}/data/first`);
  const instance = await families.open(first, 'create', { files });
  await applyToInstance(instance, { ...appendOf(0n, 5), meta: { term: 2n, votedFor: voteA } });
  await applyToInstance(instance, { snapshot: snapshotOf(2n, 'two') });
  await instance.close();
});

afterEach(() => rm(root, { recursive: true }));

/** Every owner, group and permission below the directory, once each. */
async function accessBelow(directory: string): Promise<string[]> {
  const names = await readdir(directory, { recursive: true });
  const found = await Promise.all(
    ['', ...names].map(async (name) => {
      const stat = await lstat(join(directory, name));
      const kind = stat.isDirectory() ? 'directory' : 'file';
      return `${kind} ${stat.uid}:${stat.gid} ${(stat.mode & 0o7777).toString(8)}`;
    }),
  );
  return [...new Set(found)].toSorted();
}

describe('a replica that its service alone may read', () => {
  const asService = [`directory ${uid}:${gid} 750`, `file ${uid}:${gid} 640`];

  beforeEach(() => giveAccess(join(root, 'data/first'), { uid, gid, mode: 0o750 }));

  it.each(['rocksdb', 'sqlite', 'local'])(
    'stays so in %s, and in what a rollback copies back [CUT-6]',
    async (scheme) => {
      const target = families.expand(`${scheme}://${root}/data/new/second`);
      const during: string[][] = [];
      await new MachineDriver(machineContext(files, { root, families }), {
        name: scheme,
        input: migrationInput('m1', { source: first, target }),
        rollbackAt: 'soak',
        duringSoak: async () => {
          during.push(await accessBelow(join(root, 'data/new')));
          const instance = await families.open(target, 'read-write', { files });
          await applyToInstance(instance, { ...appendOf(5n, 3, 3n), meta: { term: 3n } });
          await instance.close();
        },
      }).drive();
      expect(during[0]).toEqual(asService);
      for (const place of ['log', 'raft_meta', 'snapshot']) {
        expect(asService).toEqual(
          expect.arrayContaining(await accessBelow(join(root, 'data/first', place))),
        );
      }
    },
  );

  it('leaves a LevelDB to the service whose groups share it', async () => {
    const shared = join(root, 'data/shared');
    await mkdir(shared);
    await giveAccess(shared, { uid, gid, mode: 0o750 });
    const place = families.expand(`local://${root}/data/second`);
    const target = { ...place, meta: `local-merged://${shared}`, groupId: 'g_1' };
    const input = migrationInput('m1', { source: first, target });
    await new MachineDriver(machineContext(files, { root, families }), {
      name: 'shared',
      input,
    }).drive();
    expect(await accessBelow(shared)).toEqual(asService);
  });

  it('has images and imports for their owner alone', async () => {
    const image = join(root, 'a.qsi');
    const exported = await runCli(['export', first.log.replace(/\/log$/, ''), '--image', image]);
    expect(exported.stderr).toBe('');
    expect((await lstat(image)).mode & 0o777).toBe(0o600);
    const imported = ['import', '--state-dir', join(root, 'state'), '--image', image];
    await runCli([...imported, `rocksdb://${root}/data/b`]);
    expect((await lstat(join(root, 'data/b'))).mode & 0o777).toBe(0o700);
  });
});

it('an image of what everyone may read can be read by everyone', async () => {
  const image = join(root, 'a.qsi');
  await runCli(['export', `local://${root}/data/first`, '--image', image]);
  expect((await lstat(image)).mode & 0o777).toBe(0o644);
});

it.runIf(isRoot)('an agent that may not change owners refuses, and names the users', async () => {
  const module = (name: string) => JSON.stringify(pathToFileURL(resolve('dist', name)).href);
  const target = families.expand(`rocksdb://${root}/data/b`);
  const code = `
    import { preflight } from ${module('activities/preflight/preflight.js')};
    import { defaultFamilies } from ${module('storage/families/registry.js')};
    import { nodeFileLayer } from ${module('storage/files/node-file-layer.js')};
    import { machineContext } from ${module('test/activities/steps/machine-driver.js')};
    const context = machineContext(nodeFileLayer, { root: '${root}', families: defaultFamilies() });
    const input = ${JSON.stringify(migrationInput('m1', { source: first, target }))};
    const { contractVersion, replica } = input;
    const request = { contractVersion, agentId: context.agentId, replica, input };
    process.stdout.write(JSON.stringify((await preflight(context, request)).findings));`;
  const node = [process.execPath, ['--input-type=module', '-e', code]] as const;
  const { stdout } = await promisify(execFile)(...node, { uid, gid });
  const findings = JSON.parse(stdout) as { check: string; ok: boolean; measured: string }[];
  const found = findings.find(({ check }) => check === 'owner kept');
  expect(found).toMatchObject({ ok: false });
  expect(found?.measured).toContain(
    `belong to user root (0), group root (0), and this process runs as ${uid}`,
  );
});
