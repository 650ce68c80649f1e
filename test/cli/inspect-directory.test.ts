/** `inspect` with a plain path, on directories that real programs wrote. */
import { cp, mkdir, rename, stat, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { expect, test } from 'vitest';

import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { scratch, unpack, writeVaultDb } from '../storage/families/hashicorp/raft-directories.ts';
import { treeFingerprint, unpackFixture } from '../storage/families/local/braft-fixtures.ts';
import { jsonLines, runCli } from './run-cli.ts';

const mebibyte = 2 ** 20;

async function said(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCli(['inspect', ...args]);
  return `${code} ${stdout.toString()}${stderr}`;
}

/** Appends blocks that no page uses, as bbolt does when it grows its file. */
function addUnused(path: string, bytes: number): Promise<void> {
  return writeFile(path, Buffer.alloc(bytes), { flag: 'a' });
}

test('says what a compaction of a locked store gains, and changes nothing', async () => {
  const data = join(await scratch(), 'my data');
  await mkdir(join(data, 'server'), { recursive: true });
  const raft = await unpack('boltdb-nomad-1.11-killed', join(data, 'server'));
  await addUnused(join(raft, 'raft.db'), 8 * mebibyte);
  const lock = await files.lock(join(raft, 'raft.db'), 'exclusive');
  if ('holder' in lock) throw new Error(lock.holder);
  expect(await said(`boltdb://${raft}`)).toContain('instance.locked');

  const before = treeFingerprint(data);
  expect(await said(`${data}/`)).toMatch(
    /^0 boltdb:.*raft\.db( +8\.\d MiB){2}.*estimates.*downtime about 5.*migrate nomad --compact/s,
  );
  const [found] = jsonLines((await runCli(['inspect', raft, '-o', 'jsonl'])).stdout);
  expect(treeFingerprint(data)).toEqual(before);

  const copy = join(await scratch(), 'raft');
  await lock.release();
  expect(await runCli(['copy', `boltdb://${raft}`, `boltdb://${copy}`])).toMatchObject({ code: 0 });
  const [old, compacted] = await Promise.all([raft, copy].map((at) => stat(join(at, 'raft.db'))));
  const gained = ((old?.blocks ?? 0) - (compacted?.blocks ?? 0)) * 512;
  expect(Number(found?.['reclaimableBytes']) / gained).toBeCloseTo(1, 1);
});

test('finds Vault’s WAL and its vault.db', async () => {
  const raft = await unpack('wal-vault-killed');
  const data = dirname(raft);
  await writeVaultDb(raft, 1);
  await addUnused(join(data, 'vault.db'), 64 * mebibyte);
  expect(await said(data)).toMatch(
    /^0 wal:\S+=external\n.*wal +\S+ \w+ +0 B.*vault\.db( +6\d\.\d MiB){2}.*migrate vault/s,
  );
});

test('advises nothing where a compaction gains nothing', async () => {
  expect(await said(await unpack('wal-consul-1.16-killed'))).toMatch(
    /^0 wal:.*gains nothing\.\n$/s,
  );
  const braft = join(await scratch(), 'braft');
  unpackFixture('basic-1', braft);
  expect(await said(braft)).toMatch(/^0 local:.*nothing to do/s);
  for (const family of ['rocksdb', 'sqlite']) {
    const uri = `${family}://${braft}-${family}`;
    await runCli(['copy', `local://${braft}`, uri]);
    expect(await said(`${braft}-${family}`)).toContain(`0 ${uri}\n`);
  }
});

test('refuses an ambiguous directory with the URIs, and a path without storage', async () => {
  const raft = await unpack('wal-consul-1.16-killed');
  await cp(join(await unpack('boltdb-never-voted'), 'raft.db'), join(raft, 'raft.db'));
  const refusal = await said(dirname(raft));
  expect(refusal).toContain(`"boltdb://${raft}" or "wal://${raft}"`);
  expect(refusal).toMatch(/^2 /);
  expect(await said(await scratch())).toMatch(/^2 .*has no Raft storage/);
  const moved = await unpack('boltdb-never-voted');
  await rename(moved, `${moved}.quorumshift-m1-source`);
  expect(await said(dirname(moved))).toMatch(/^2 .*only copies of a migration .*m1-source/);
  const nomad = await scratch();
  await mkdir(join(nomad, 'server/raft.quorumshift-retired-m1'), { recursive: true });
  expect(await said(nomad)).toMatch(/^2 .*server\/raft.quorumshift-retired-m1.*lack later writes/);
  const unmounted = await scratch();
  await symlink(join(unmounted, 'disk/raft'), join(unmounted, 'raft'));
  expect(await said(unmounted)).toMatch(/^2 .*whose target is missing; mount its disk/);
  expect(await said(join(raft, 'absent'))).toMatch(/^2 .*does not exist/);
  expect(await said(join(raft, 'raft.db'))).toMatch(/^2 .*is not a directory/);
  expect(await said(raft, '--entries')).toMatch(/^2 .*need a storage URI/);
});
