/** A trim on real file systems, of files that belong to an unprivileged user. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';

import { describe, expect, test } from 'vitest';

import { trimDirectory } from '../../../../storage/families/hashicorp/trim/trim-directory.ts';
import { forecast } from '../../../../storage/families/hashicorp/trim/trim-forecast.ts';
import { allocatedBytes } from '../../../../storage/files/disk-usage.ts';
import { diskSpace, nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { runCli } from '../../../cli/run-cli.ts';
import { leaveFree, mayFormat, mountImage } from '../../../setup/full-disk.ts';
import { missing } from '../../../setup/toolchain.ts';
import { oracle, scratch } from './raft-directories.ts';

const mib = 2 ** 20;
const nobody = 65534;

interface Server {
  readonly root: string;
  readonly log: string;
}

/** Makes a log of 20 MiB with real bbolt, and cuts it up to each of these entries of 200. */
async function serverOn(
  format: string,
  { options = 'defaults', cuts = [198, 199] } = {},
): Promise<Server> {
  const root = `${await scratch()}/disk`;
  mountImage(root, format, options);
  await oracle('fill', 'boltdb', `${root}/raft`, 200, 104_000);
  for (const last of cuts) await oracle('delete', 'boltdb', `${root}/raft`, 1, last);
  execFileSync('chown', ['-R', `${nobody}`, `${root}/..`]);
  return { root, log: `${root}/raft/raft.db` };
}

/** Trims without root's rights. @returns the error's message, or nothing */
function trimAsOwner(root: string): string {
  // The checkout may be in root's home, so the modules are loaded first.
  const script = `
    import { trimDirectory } from './dist/storage/families/hashicorp/trim/trim-directory.js';
    import { nodeFileLayer } from './dist/storage/files/node-file-layer.js';
    process.setgroups([]); process.setgid(${nobody}); process.setuid(${nobody});
    await trimDirectory(nodeFileLayer, process.argv[1])
      .catch((error) => console.log(error.message));`;
  return execFileSync(process.execPath, ['--input-type=module', '-e', script, root]).toString();
}

function ownerCanWrite(root: string, count: number): boolean {
  const args = [`--length=${count * mib}`, `${root}/written`];
  return spawnSync('fallocate', args, { uid: nobody, gid: nobody }).status === 0;
}

async function fillWithLogs(root: string, reservedMib: number): Promise<void> {
  await leaveFree(root, 0);
  await writeFile(`${root}/logs`, Buffer.alloc(reservedMib * mib), { flush: true });
}

describe.skipIf(missing('go') || !mayFormat('ext4'))('a trim [SPACE-5]', () => {
  test('is refused while root’s reserve would take the blocks', async () => {
    const { root, log } = await serverOn('ext4');
    await fillWithLogs(root, 18);
    const before = await files.stat(log);
    await expect(trimDirectory(files, root)).rejects.toThrow(/first 18.* reserve for root.*room;/);
    expect(trimAsOwner(root)).toMatch(/reserve for root.*assumes/);
    expect(await forecast(files, { current: [log], old: [] })).toMatchObject({ bytes: 0 });
    expect(await files.stat(log)).toEqual(before);

    await rm(`${root}/logs`);
    expect([trimAsOwner(root), ownerCanWrite(root, 18)]).toEqual(['', true]);
  });

  test.each([
    ['a server that is root', 'chown -R 0 raft'],
    [
      'an old copy that refills the reserve',
      'rm logs; truncate -s -3M filler; cp -a raft raft.quorumshift-retired-m1',
    ],
  ])('goes ahead with %s', async (_, script) => {
    const { root, log } = await serverOn('ext4');
    await fillWithLogs(root, 18);
    execFileSync('sh', ['-c', script], { cwd: root, stdio: 'pipe' });
    await trimDirectory(files, root);
    expect(await allocatedBytes(files, [log])).toBeLessThan(2 * mib);
  });

  test('by root finds that a full disk has no reserve', async () => {
    const { root } = await serverOn('ext4 -m 0');
    await leaveFree(root, 1);
    spawnSync('dd', ['if=/dev/zero', `of=${root}/rest`, 'bs=1k', 'oflag=sync']);
    expect(await diskSpace(root)).toMatchObject({ freeBytes: 0 });
    await trimDirectory(files, root);
    expect(ownerCanWrite(root, 18)).toBe(true);
  });

  test('stops after a trial if the reserve is larger than its user can know', async () => {
    const { root, log } = await serverOn('ext4 -m 20');
    await fillWithLogs(root, 40);
    expect(trimAsOwner(root)).toContain('the reserve for root has taken that space');
    expect(await allocatedBytes(files, [log])).toBeGreaterThan(14 * mib);
  });

  test.runIf(mayFormat('xfs'))('frees the pages on XFS with a large I/O size', async () => {
    const { root } = await serverOn('xfs', { options: 'largeio,allocsize=64m' });
    await leaveFree(root, 1);
    const { freeBytes } = await diskSpace(root);
    expect(trimAsOwner(root)).toBe('');
    expect((await diskSpace(root)).freeBytes - freeBytes).toBeGreaterThan(18 * mib);
  });

  test.runIf(mayFormat('btrfs')).each([
    ['64k', /^$/, true],
    ['64M', /btrfs keeps a whole extent/, false],
  ])(
    'on btrfs with extents of %s frees the pages, or stops after a trial',
    async (size, answer, isFreed) => {
      const { root, log } = await serverOn('btrfs');
      execFileSync(
        'sh',
        ['-ec', `cp "$0" ../copy; dd if=../copy of="$0" bs=${size} oflag=sync status=none`, log],
        { cwd: root },
      );
      expect(trimAsOwner(root)).toMatch(answer);
      expect((await allocatedBytes(files, [log])) < 14 * mib).toBe(isFreed);
    },
  );

  test('names what still takes the space, and deletes nothing [SPACE-7]', async () => {
    const { root } = await serverOn('ext4', { cuts: [100] });
    await mkdir(`${root}/raft/snapshots/2-9-1.tmp`, { recursive: true });
    await writeFile(`${root}/raft/snapshots/2-9-1.tmp/state.bin`, Buffer.alloc(3 * mib), {
      flush: true,
    });
    await leaveFree(root, 1);
    const names = await readdir(root, { recursive: true });
    expect((await runCli(['trim', root])).stdout.toString()).toMatch(
      /write once more.*MiB in the retained Raft log.*3\S* MiB in unfinished snapshots/s,
    );
    expect(await readdir(root, { recursive: true })).toEqual(names);
  });
});
