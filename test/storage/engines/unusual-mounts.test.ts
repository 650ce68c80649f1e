/** RocksDB's confirmed recovery must work wherever RocksDB itself does. */
import { cpSync, mkdtempSync, readdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, describe, expect, test } from 'vitest';

import { rocksdbFamily as family } from '../../../storage/families/rocksdb/family.ts';
import { pointToFile } from '../../../storage/families/rocksdb/linked-file.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { dumpState, type StateDump } from '../../../storage/testing/state-dump.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import { mayFormat, mountImage } from '../../setup/full-disk.ts';
import { openedAt } from './survivors.ts';

const scratch = mkdtempSync(join(tmpdir(), 'quorumshift-mounts-'));
afterAll(() => rmSync(scratch, { recursive: true }));

/** Mounts a disk with a database as after a kill: tables, and a log that has writes. */
async function killedOn(name: string, format: string, options?: string) {
  const [running, disk] = [join(scratch, `${name}-running`), join(scratch, name)];
  mountImage(disk, format, options);
  const instance = await family.open(family.expand(`rocksdb://${running}`), 'create', { files });
  for (let index = 1n; index <= 3n; index += 1n) {
    await applyToInstance(instance, {
      entries: { after: index - 1n, list: entriesOf(index, index) },
    });
    if (index < 3n) await family.inProcess?.flush?.(instance);
  }
  cpSync(running, join(disk, 'n1'), { recursive: true });
  const state: StateDump = await dumpState(instance);
  await instance.close();
  return { disk, uri: `rocksdb://${disk}/n1`, state };
}

function leaveInodes(disk: string, count: number): void {
  for (let left = statfsSync(disk).ffree; left > count; left -= 1)
    writeFileSync(join(disk, `filler-${left}`), '');
}

describe.runIf(mayFormat('ext4'))('RocksDB opens after a kill [FAM-11]', () => {
  test('on a mount that follows no symbolic link', async () => {
    const { disk, uri, state } = await killedOn('nosymfollow', 'ext4', 'nosymfollow');
    expect(await openedAt(uri)).toEqual(state);
    // A reader's links are in the temporary directory, which may be such a mount too.
    await pointToFile(join(disk, 'n1/db/CURRENT'), join(disk, 'link'));
    expect(
      readdirSync(disk, { withFileTypes: true })
        .find(({ name }) => name === 'link')
        ?.isFile(),
    ).toBe(true);
  });

  test('with few free inodes, and with none once there are some', async () => {
    const { disk, uri, state } = await killedOn('inodes', 'ext4 -N 64');
    leaveInodes(disk, 0);
    await expect(openedAt(uri)).rejects.toMatchObject({ code: 'io.failed' });
    const fillers = readdirSync(disk).filter((name) => name.startsWith('filler-'));
    for (const name of fillers) rmSync(join(disk, name));
    leaveInodes(disk, 8);
    expect(await openedAt(uri)).toEqual(state);
  });
});
