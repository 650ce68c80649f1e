/** The operator's own commands, while something happens to files that the host has open. */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { ServedNode, type Disk } from './served-node.ts';

const lost = { code: 'replica.storage-lost' };

async function afterCutover(schemes: readonly [string, string]): Promise<ServedNode> {
  const node = await ServedNode.start(schemes);
  await node.operator.mirror(node.target.uri);
  await node.operator.prove();
  await node.operator.cutOver();
  await node.append();
  await node.target.backUp();
  await node.append();
  return node;
}

/** As `cp` restores a backup: the files keep their inodes. */
async function overwrite(disk: Disk): Promise<void> {
  for (const name of await disk.files()) {
    const old = await readFile(join(`${disk.mount}.backup`, name)).catch(() => null);
    if (old !== null && !name.endsWith('-shm')) await writeFile(join(disk.mount, name), old);
  }
}

const mishaps: Readonly<Record<string, (disk: Disk) => Promise<void>>> = {
  'was restored': (disk) => disk.restore(),
  'was overwritten by an older copy': overwrite,
  'has lost the file that is written': (disk) => disk.loseFile('log'),
  'has lost a file of its snapshot': (disk) => disk.loseFile('snapshot'),
};

describe.each(['local', 'rocksdb', 'sqlite'])('a primary on %s [CUT-11] [CUT-12]', (scheme) => {
  test.each(Object.entries(mishaps))(
    'that %s is not finalized: the previous primary stays, and is promoted',
    async (_, mishap) => {
      const node = await afterCutover(['local', scheme]);
      await mishap(node.target);
      await expect(node.operator.finalize()).rejects.toMatchObject(lost);
      await node.promote();
      await node.expectAllOn(node.source);
    },
  );
});

test('a mirror is not dropped if an old entry of the primary is damaged [CUT-11]', async () => {
  const node = await ServedNode.start(['local', 'sqlite']);
  await node.operator.mirror(node.target.uri);
  await expect(node.promote()).rejects.toMatchObject({ code: 'promotion.refused' });
  await node.source.damageFirstEntry();
  await expect(node.operator.drop()).rejects.toMatchObject(lost);
  await node.promote();
  await node.expectAllOn(node.target);
});

test('no cutover goes to a mirror that was wiped after its proof [CUT-11]', async () => {
  const node = await ServedNode.start(['local', 'rocksdb']);
  await node.operator.mirror(node.target.uri);
  await node.operator.prove();
  await node.target.wipe();
  await expect(node.operator.cutOver()).rejects.toMatchObject({ code: 'proof.stale' });
  await expect(node.operator.prove()).rejects.toMatchObject({ code: 'state.different' });
  await node.operator.drop();
  expect((await node.events()).at(-1)).toBe('mirror-missing');
  expect(await node.target.files()).toEqual([]);
  await node.expectAllOn(node.source);
});

test('finalize waits for the disk of the previous primary, or for --lost [CUT-13]', async () => {
  const node = await afterCutover(['local', 'sqlite']);
  await node.restartHost(() => node.source.unmount());
  await expect(node.operator.finalize()).rejects.toThrow(`${node.source.mount}/n1/log, `);
  await expect(node.operator.drop()).rejects.toMatchObject({ code: 'mirror.location-missing' });
  await node.operator.ask((admin, n1) => admin.finalize({ ...n1, deletes: true, lost: true }));
  expect((await node.events()).slice(-2)).toEqual(['finalize', 'mirror-missing']);
  await node.source.mountAgain();
  await node.expectAllOn(node.target);
});

test('an interrupted deletion continues at a restart only if both disks are there [CUT-11] [CUT-13]', async () => {
  const node = await afterCutover(['sqlite', 'local']);
  // Nothing can be parked while a file has that name.
  const obstacle = `${node.source.mount}/n1.quorumshift-retired-g3`;
  await writeFile(obstacle, '');
  const finalized = node.operator.ask((admin, n1) => admin.finalize({ ...n1, deletes: true }));
  await expect(finalized).rejects.toMatchObject({ code: 'fence.unexpected' });
  await node.restartHost(async () => {
    await rm(obstacle);
    await node.target.unmount();
  });
  await node.restartHost(async () => {
    await node.target.mountAgain();
    await node.source.unmount();
  });
  await node.source.mountAgain();
  expect([await node.source.hasData(), (await node.events()).at(-1)]).toEqual([true, 'finalize']);
  await node.expectAllOn(node.target);
  expect([await node.source.hasData(), (await node.events()).at(-1)]).toEqual([
    false,
    'mirror-deleted',
  ]);
});

test('a primary without a mirror acknowledges nothing once its loss is known, and can be given up [CUT-11] [CUT-14]', async () => {
  const node = await afterCutover(['rocksdb', 'sqlite']);
  await node.restartHost(() => node.source.unmount());
  await node.source.mountAgain();
  await node.append();
  await node.target.wipe();
  await expect(node.operator.drop()).rejects.toMatchObject(lost);
  await expect(node.append()).rejects.toThrow('must be at');
  await node.restartHost();
  expect(await node.operator.delete()).toEqual([
    expect.stringContaining('nothing was deleted there'),
    expect.stringContaining(`${node.source.uri} was kept`),
  ]);
  expect(await node.source.hasData()).toBe(true);
});
