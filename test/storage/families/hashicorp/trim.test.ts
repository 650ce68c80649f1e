import { cp, link, mkdir, readdir, readFile, rename, truncate, writeFile } from 'node:fs/promises';

import { describe, expect, test } from 'vitest';

import { fenceVaultDb, vaultDbNames } from '../../../../storage/binding/fences/vault-db-fence.ts';
import { withBoltFile } from '../../../../storage/families/hashicorp/bbolt/bolt-file.ts';
import type { BoltMeta } from '../../../../storage/families/hashicorp/bbolt/pages.ts';
import { maskedFile } from '../../../../storage/families/hashicorp/trim/masked-file.ts';
import { trimDirectory } from '../../../../storage/families/hashicorp/trim/trim-directory.ts';
import { trimFiles } from '../../../../storage/families/hashicorp/trim/trim-files.ts';
import { surveyPages } from '../../../../storage/families/hashicorp/trim/unreachable-pages.ts';
import { lockInstance } from '../../../../storage/files/instance-lock.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { freedBytes } from '../../../../storage/trimming.ts';
import { mountNew } from '../../../activities/preflight/plan-machine.ts';
import { mayMount } from '../../../setup/may-mount.ts';
import { isExhaustive, seed } from '../../../setup/sampling.ts';
import { missing } from '../../../setup/toolchain.ts';
import { oracle, scratch } from './raft-directories.ts';

const metaOf = (path: string): Promise<BoltMeta> =>
  withBoltFile(files, path, async ({ meta }) => meta);

async function overwrite(path: string, position: number, bytes: Buffer): Promise<void> {
  const handle = await files.open(path, 'read-write');
  await handle.write(bytes, position);
  await handle.close();
}

async function breakMeta(path: string, which: 'newer' | 'older'): Promise<void> {
  const { txid, pageSize } = await metaOf(path);
  const page = (Number(txid) + (which === 'newer' ? 0 : 1)) % 2;
  await overwrite(path, page * pageSize + 32, Buffer.from('damage'));
}

/** Returns a digest of what bbolt checks and reads in each of the file's two transactions. */
async function bothDigests(path: string): Promise<string[]> {
  const [newer, older] = [`${path}.newer`, `${path}.older`];
  for (const copy of [newer, older]) await cp(path, copy);
  await breakMeta(older, 'newer');
  return [await oracle('digest-buckets', newer), await oracle('digest-buckets', older)];
}

/**
 * Creates `raft.db` and `vault.db`, and returns their paths. Both files have pages of 4 KiB, and
 * only `vault.db` stores its freelist.
 */
async function dataDirectory(root: string): Promise<{ log: string; vaultDb: string }> {
  const [log, vaultDb] = [`${root}/raft/raft.db`, `${root}/vault.db`];
  await mkdir(`${root}/raft`);
  await oracle('churn', log, 2);
  await oracle('churn', vaultDb, 3);
  return { log, vaultDb };
}

describe.skipIf(missing('go'))('a trim [SPACE-5]', () => {
  const seeds = Array.from({ length: isExhaustive ? 200 : 8 }, (_, i) => seed + i);
  test.each(seeds)('keeps both transactions for bbolt (seed %i)', async (own) => {
    const path = `${await scratch()}/vault.db`;
    await oracle('churn', path, own);
    const before = await bothDigests(path);
    expect(before[0]).not.toBe(before[1]);
    expect(freedBytes(await trimFiles(files, [path]))).toBeGreaterThan(200_000);
    expect(await bothDigests(path)).toEqual(before);
    expect(freedBytes(await trimFiles(files, [path]))).toBe(0);
    await oracle('churn', path, own + 8);
    await oracle('digest-buckets', path);
  });

  test('leaves exactly the bytes that its check has read beforehand', async () => {
    const { vaultDb } = await dataDirectory(await scratch());
    const foreseen = await withBoltFile(files, vaultDb, async (file) => {
      const masked = maskedFile(file.handle, (await surveyPages(file, async () => {})).holes);
      const bytes = Buffer.alloc(await masked.size());
      for (let at = 0; at < bytes.length;)
        at += await masked.read(bytes, at, Math.min(30_001, bytes.length - at), at);
      return bytes;
    });
    await trimFiles(files, [vaultDb]);
    expect(foreseen.equals(await readFile(vaultDb))).toBe(true);
  });

  test('accepts an older tree that an unfinished commit has overwritten', async () => {
    const { log } = await dataDirectory(await scratch());
    const [digest] = await bothDigests(log);
    await cp(log, `${log}.older`);
    await breakMeta(`${log}.older`, 'newer');
    await overwrite(log, (await metaOf(`${log}.older`)).root * 4096, Buffer.alloc(4096, 7));
    await trimFiles(files, [log]);
    expect(await oracle('digest-buckets', log)).toBe(digest);
  });

  test.each<[string, (path: string, meta: BoltMeta) => Promise<void>]>([
    ['meta pages is invalid.*may still start', (path) => breakMeta(path, 'newer')],
    ['meta pages is invalid', (path) => breakMeta(path, 'older')],
    ['ends before its last page', (path, { pages }) => truncate(path, (pages - 1) * 4096)],
    [
      'neither a branch nor a leaf',
      (path, { root }) => overwrite(path, root * 4096, Buffer.alloc(16)),
    ],
    [
      'neither in use nor free.*may still start',
      (path, { root }) => overwrite(path, root * 4096 + 10, Buffer.alloc(2)),
    ],
    [
      'which is not free',
      (path, { root, freelist }) =>
        overwrite(path, (freelist ?? 0) * 4096 + 16, Buffer.from([root % 256, root >> 8])),
    ],
    ['second hard link', (path) => link(path, `${path}.backup`)],
    [
      'fence',
      (path) => fenceVaultDb(files, vaultDbNames(path, 'm1'), { replica: 'c/m', migration: 'm1' }),
    ],
  ])('changes no file if it finds of one: %s [SPACE-7]', async (reason, damage) => {
    const root = await scratch();
    const { log, vaultDb } = await dataDirectory(root);
    await damage(vaultDb, await metaOf(vaultDb));
    const before = [await files.stat(log), await files.stat(vaultDb)];
    await expect(trimDirectory(files, root)).rejects.toThrow(new RegExp(reason));
    expect([await files.stat(log), await files.stat(vaultDb)]).toEqual(before);
  });

  test('refuses a file that is in use, and a directory without a database [SPACE-7]', async () => {
    const root = await scratch();
    for (const path of [root, `${root}/missing/too`])
      await expect(trimDirectory(files, path)).rejects.toMatchObject({ code: 'usage.invalid' });
    const { vaultDb: path } = await dataDirectory(root);
    const lock = await lockInstance(files, {
      instance: path,
      path,
      kind: 'shared',
      action: 'read',
    });
    await expect(trimDirectory(files, root)).rejects.toMatchObject({ code: 'instance.locked' });
    await lock.release();
  });

  test.runIf(mayMount())('needs no free block, and includes old copies [SPACE-7]', async () => {
    const root = `${await scratch()}/disk`;
    await mountNew(root, ['-t', 'tmpfs', '-o', 'size=64m']);
    const { vaultDb } = await dataDirectory(root);
    await rename(`${root}/raft`, `${root}/raft.quorumshift-m1-source`);
    await rename(vaultDb, vaultDbNames(vaultDb, 'm1').retired);
    await dataDirectory(root);
    await expect(writeFile(`${root}/filler`, Buffer.alloc(2 ** 26))).rejects.toThrow('ENOSPC');
    const names = await readdir(root, { recursive: true });
    const trimmed = await trimDirectory(files, `${root}/raft`);
    expect(trimmed.files.filter((one) => one.bytesAfter < one.bytesBefore)).toHaveLength(4);
    expect((await files.diskSpace?.(root))?.freeBytes).toBe(freedBytes(trimmed.files));
    expect(await readdir(root, { recursive: true })).toEqual(names);
  });

  test.runIf(mayMount())('names a file system that has no holes', async () => {
    const root = `${await scratch()}/disk`;
    await mountNew(root, ['-t', 'ramfs']);
    await dataDirectory(root);
    await expect(trimDirectory(files, root)).rejects.toThrow('cannot punch holes');
  });
});
