import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdir, readFile, statfs, truncate, writeFile } from 'node:fs/promises';

import { expect, onTestFinished, test } from 'vitest';

import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { copyState } from '../../../storage/image/copy-state.ts';
import { opened, scratch } from '../families/hashicorp/raft-directories.ts';

test('a copy on XFS shares the blocks of a snapshot, but not a later write', async ({ skip }) => {
  const disk = `${await scratch()}/disk`;
  await mkdir(disk);
  await writeFile(`${disk}.img`, '');
  await truncate(`${disk}.img`, 320 * 2 ** 20);
  const mount = spawnSync('sh', [
    '-c',
    'mkfs.xfs -q "$0.img" && mount -o loop "$0.img" "$0"',
    disk,
  ]);
  skip(mount.status !== 0, 'needs mkfs.xfs and the right to mount');
  onTestFinished(() => void execFileSync('umount', ['--lazy', disk]));

  const [families, bytes] = [defaultFamilies(), randomBytes(20 * 2 ** 20)];
  const source = await families.open(families.expand(`local://${disk}/a`), 'create', { files });
  const meta = {
    lastIncludedIndex: 1n,
    lastIncludedTerm: 1n,
    peers: ['127.0.0.1:1:0'],
    oldPeers: [],
    auxiliary: new Map(),
  };
  const writer = await source.snapshots.begin(meta);
  await writer.file({ path: 'state', userMeta: null }, [bytes]);
  await source.apply({ snapshot: await writer.prepare() });
  const before = await statfs(disk);
  const staging = await families.stage(families.expand(`sqlite://${disk}/b`), { files });
  await copyState(source, staging);
  await staging.publish();
  await source.close();
  expect((before.bfree - (await statfs(disk)).bfree) * before.bsize).toBeLessThan(bytes.length / 4);

  const stateOf = (uri: string) =>
    opened(uri, async ({ snapshots }) => {
      const reader = await snapshots.latest();
      await reader?.close();
      return `${reader?.treePath}/state`;
    });
  await writeFile(await stateOf(`local://${disk}/a`), 'damage', { flag: 'r+' });
  expect(bytes.equals(await readFile(await stateOf(`sqlite://${disk}/b`)))).toBe(true);
});
