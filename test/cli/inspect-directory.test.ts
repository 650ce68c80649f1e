/** `inspect` with a plain path, on directories that real programs wrote. */
import { execFileSync } from 'node:child_process';
import { futimesSync } from 'node:fs';
import {
  cp,
  link,
  mkdir,
  open,
  rename,
  rm,
  stat,
  symlink,
  utimes,
  writeFile,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { measureKept } from '../../remote/machine/kept-copies.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { DiskUsage } from '../../storage/files/disk-usage.ts';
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
  await addUnused(join(raft, 'raft.db'), 18 * mebibyte);
  const lock = await files.lock(join(raft, 'raft.db'), 'exclusive');
  if ('holder' in lock) throw new Error(lock.holder);
  expect(await said(`boltdb://${raft}`)).toContain('instance.locked');

  const before = treeFingerprint(data);
  expect(await said(`${data}/`)).toMatch(
    /^0 boltdb:.*raft\.db( +18\.\d MiB){2}.*estimates.*downtime about 5.*migrate nomad --compact/s,
  );
  const [found] = jsonLines((await runCli(['inspect', raft, '-o', 'jsonl'])).stdout);
  expect(treeFingerprint(data)).toEqual(before);

  const copy = join(await scratch(), 'raft');
  await lock.release();
  expect(await runCli(['copy', `boltdb://${raft}`, `boltdb://${copy}`])).toMatchObject({ code: 0 });
  const [old, compacted] = await Promise.all([raft, copy].map((at) => stat(join(at, 'raft.db'))));
  const gained = ((old?.blocks ?? 0) - (compacted?.blocks ?? 0)) * 512;
  expect(Number(found?.['reclaimableBytes']) / gained).toBeCloseTo(1, 1);
  const uris = defaultFamilies().expand(`boltdb://${raft}`);
  const forPlan = await defaultFamilies().familyOf(uris).unusedBytes?.(uris, { files });
  expect(Number(forPlan) / gained).toBeCloseTo(1, 1);
});

test('finds Vault’s WAL and its vault.db', async () => {
  const raft = await unpack('wal-vault-killed');
  const data = dirname(raft);
  await writeVaultDb(raft, 1);
  await addUnused(join(data, 'vault.db'), 64 * mebibyte);
  expect(await said(data)).toMatch(
    /^0 wal:\S+=external\n.*raft\/wal .*vault\.db( +6\d\.\d MiB){2}.*migrate vault/s,
  );
});

test('advises nothing where a compaction gains nothing', async () => {
  expect(await said(await unpack('wal-consul-1.16-killed'))).toMatch(
    /^0 wal:.*gains almost nothing that lasts\.\n$/s,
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

const du = (path: string): number =>
  Number.parseInt(execFileSync('du', ['-sB1', path], { encoding: 'utf8' }), 10);

async function figures(path: string): Promise<Record<string, unknown>> {
  return jsonLines((await runCli(['inspect', path, '-o', 'jsonl'])).stdout)[0] ?? {};
}

test('advises a compaction only for a gain that is worth a restart', async () => {
  const raft = await unpack('boltdb-openbao-2.7-killed', join(await scratch(), 'openbao'));
  await addUnused(join(raft, 'raft.db'), 9 * mebibyte);
  expect(await said(raft)).toContain('too little to be worth a restart');
  await addUnused(join(raft, '../vault.db'), 9 * mebibyte);
  expect(await said(raft)).toContain('next: quorumshift migrate openbao --compact');
});

test.for(['boltdb-nomad-1.11-killed', 'wal-truncated', 'boltdb-openbao-2.7-killed'])(
  'counts all of %s as du does, and nothing as live that a copy drops',
  async (name) => {
    const raft = await unpack(name);
    const data = dirname(raft);
    const unfinished = join(raft, 'snapshots/9-999-1.tmp/state.bin');
    await mkdir(dirname(unfinished));
    await addUnused(unfinished, 20 * mebibyte);
    await addUnused(join(data, 'core'), 2 * mebibyte);
    await link(join(data, 'core'), join(data, 'core.again'));
    expect(await said(data)).toMatch(
      /\(unfinished\)( +20\.0 MiB){2}.*core\S* \(not Raft.*nothing to do/s,
    );
    await utimes(unfinished, 1, 1);
    expect(await said(data)).toMatch(/999-1.tmp \(abandoned\).*next: /s);

    const { uri, totalBytes, usedBytes } = await figures(data);
    expect(totalBytes).toBe(du(data));
    const copy = join(await scratch(), 'raft');
    expect(await runCli(['copy', String(uri), String(uri).replace(raft, copy)])).toMatchObject({
      code: 0,
    });
    expect(Math.abs(Number(usedBytes) - du(copy))).toBeLessThan(mebibyte / 4);
    const uris = defaultFamilies().expand(String(uri));
    const forPlan = await defaultFamilies().familyOf(uris).unusedBytes?.(uris, { files });
    expect(forPlan).toBeGreaterThanOrEqual(20 * mebibyte);

    await addUnused(join(raft, 'raft.db.bak'), mebibyte);
    expect(await figures(data)).toMatchObject({
      totalBytes: du(data),
      usedBytes,
      strayFiles: [join(raft, 'raft.db.bak')],
    });
    await mkdir(join(raft, 'snapshots/notes'));
    await addUnused(join(raft, 'snapshots/notes/a.txt'), 2 * mebibyte);
    expect(await said(data)).not.toMatch(/notes \((unfinished|abandoned)\)/);
  },
);

test('gives the command that deletes the kept copies, unless one may be needed', async () => {
  const data = join(await scratch(), "ann's data");
  const raft = await unpack('boltdb-nomad-1.11-killed', data);
  const alone = du(data);
  const paths = ['source', 'target'].map((side) => `${raft}.quorumshift-m1-${side}`);
  for (const path of paths) await cp(raft, path, { recursive: true });
  expect(await figures(data)).toMatchObject({
    totalBytes: du(data),
    keptCopies: paths.map((path) => ({ path, bytes: du(path) })),
  });
  const [, command = 'false'] = /sudo (rm .*)/.exec(await said(data)) ?? [];

  await writeFile(`${raft}.quorumshift-m1-location`, '');
  expect(await said(data)).toMatch(/^(?!.*rm -r).*a migration is open/s);
  expect(await figures(data)).toMatchObject({ keptCopies: paths.map((path) => ({ path })) });
  await rm(`${raft}.quorumshift-m1-location`);
  // Finalize keeps a source for such a file, of which it may hold the only copy (CUT-23).
  const backup = join(`${raft}.quorumshift-m1-source`, 'backup.snap');
  // A small one counts as a side file, but the server does not have it.
  for (const bytes of [7, mebibyte]) {
    await addUnused(backup, bytes);
    expect(await said(data)).toMatch(/^(?!.*rm -r).*m1-source\/backup.snap may exist nowhere/s);
  }
  await rm(backup);
  const log = join(`${raft}.quorumshift-m1-source`, 'raft.db');
  await rename(log, join(data, 'moved.db'));
  expect(await said(data)).toMatch(/^(?!.*rm -r).*m1-source has lost its log/s);
  await rename(join(data, 'moved.db'), log);
  await rename(raft, `${raft}.lost`);
  await unpack('boltdb-never-voted', data);
  expect(await said(data)).toMatch(/^(?!.*rm -r).*entries that the server lacks/s);
  await rm(raft, { recursive: true });
  await symlink(`${raft}.quorumshift-m1-target`, raft);
  expect(await figures(data)).toMatchObject({
    totalBytes: du(data),
    keptCopies: [{ neededBecause: null }, { neededBecause: 'in-use' }],
  });
  await rm(raft);
  await rename(`${raft}.lost`, raft);

  execFileSync('sh', ['-c', command]);
  expect(du(data)).toBe(alone);
});

test('a kept copy’s snapshot stays if both it and the server have lost their logs', async () => {
  const raft = await unpack('boltdb-nomad-1.11-killed');
  await rm(join(raft, 'raft.db'));
  const copy = `${raft}.quorumshift-m1-source`;
  await cp(raft, copy, { recursive: true });
  const measured = await measureKept([raft], new DiskUsage(files));
  expect(measured).toMatchObject([{ path: copy, neededBecause: 'unsound' }]);
});

test('a kept copy that this user may not read is not offered for deletion', async () => {
  const raft = await unpack('boltdb-never-voted');
  const copy = `${raft}.quorumshift-m1-target`;
  await mkdir(copy);
  // No permission keeps root out.
  const denial = Object.assign(new Error('denied'), { code: 'EACCES' });
  const usage = new DiskUsage({ ...files, list: () => Promise.reject(denial) });
  expect(await measureKept([raft], usage)).toMatchObject([{ path: copy, neededBecause: 'ahead' }]);
});

test('calls a file damaged only if nothing writes to it', async () => {
  const raft = await unpack('boltdb-nomad-1.11-killed');
  const log = await open(join(raft, 'raft.db'), 'r+');
  onTestFinished(() => log.close());
  // Both meta pages stay, and point at pages that are no longer theirs.
  await log.write(Buffer.alloc((await log.stat()).size - 8192, 0xff), 0, undefined, 8192);
  expect(await said(raft)).toContain('data.corrupt');

  let [isWriting, seconds] = [true, 1];
  const write = (): void => {
    if (!isWriting) return;
    futimesSync(log.fd, 0, (seconds += 1));
    setImmediate(write);
  };
  write();
  const text = await said(raft).finally(() => (isWriting = false));
  expect(text).toMatch(/^0 (?!.*(damaged|corrupt|nothing to do)).*during each read/s);
});

test('names the disk as a cause if a data directory has no log', async () => {
  const raft = await unpack('wal-vault-killed');
  const away = join(await scratch(), 'wal');
  await rename(join(raft, 'wal'), away);
  await mkdir(join(raft, 'wal'));
  expect(await said(dirname(raft))).toMatch(/^2 .*has no Raft storage.*disk is mounted/);
  await rename(away, join(raft, 'wal'));
  expect(await said(dirname(raft))).toMatch(/^0 wal:/);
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
