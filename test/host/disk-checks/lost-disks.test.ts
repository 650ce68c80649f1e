/** The operator's own commands, while something happens to files that the host has open. */
import { cp, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { reopenElsewhere } from '../../../host/disk-checks/reopen-check.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { Disk, ServedNode } from '../support/served-node.ts';
import { sample } from '../../setup/sampling.ts';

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

const families = ['local', 'rocksdb', 'sqlite'];

describe.each(families)('a primary on %s [CUT-11] [CUT-12]', (scheme) => {
  test.each(sample(Object.entries(mishaps), { oneIn: 2, turn: families.indexOf(scheme) }))(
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

test('"replica show" says that the primary is damaged once a check has found it [CUT-11]', async () => {
  const node = await afterCutover(['local', 'sqlite']);
  const show = () => node.operator.ask((admin) => admin.show('kv/n1'));
  await node.target.unmount();
  await expect(node.operator.finalize()).rejects.toMatchObject(lost);
  expect(await show()).toMatchObject({
    alarms: [expect.stringMatching(/^primary damaged: .* unmounted/)],
    next: [expect.stringContaining('replica promote kv/n1')],
  });
  await node.target.mountAgain();
  await node.operator.prove();
  expect((await show()).alarms).toEqual([]);
});

test.each(families)(
  'deleted snapshots on %s raise an alarm, and the next snapshot repairs them [FAM-10]',
  async (scheme) => {
    const node = await ServedNode.start([scheme, 'local']);
    const show = () => node.operator.ask((admin) => admin.show('kv/n1'));
    expect((await show()).alarms).toEqual([]);
    const name = scheme === 'local' ? 'snapshot' : 'snapshots';
    await rm(join(node.source.mount, 'n1', name), { recursive: true });
    expect(await show()).toMatchObject({
      alarms: [expect.stringMatching(/^snapshot lost: .*n1\/snapshot/)],
      situation: expect.stringContaining('take a new snapshot'),
    });
    await node.append();
    await node.takeSnapshot();
    expect((await show()).alarms).toEqual([]);
    await node.source.loseFile('snapshot');
    expect((await show()).alarms).toEqual([expect.stringMatching(/^snapshot lost: .*data/)]);
    await node.takeSnapshot();
    await node.expectAllOn(node.source);
  },
);

test('a check leaves the write-ahead log that SQLite has just begun anew [CUT-11]', async () => {
  const node = await ServedNode.start(['sqlite', 'local']);
  const copy = new Disk('sqlite', `${node.source.mount}.copy`);
  await cp(node.source.mount, copy.mount, { recursive: true });
  const walHeaderBytes = 32;
  await truncate(`${copy.mount}/n1/db/state.sqlite-wal`, walHeaderBytes);
  const before = await copy.files();
  const uris = defaultFamilies().expand(copy.uri);
  const [reopened] = await reopenElsewhere([uris], new AbortController().signal);
  expect([reopened?.problem, await copy.files()]).toEqual([undefined, before]);
});

test.each(families)(
  'a node that starts after files on %s were replaced by copies writes to the copies [CUT-11]',
  async (scheme) => {
    const node = await ServedNode.start([scheme, 'local']);
    await node.source.backUp();
    for (const name of await node.source.files()) await rm(join(node.source.mount, name));
    await cp(`${node.source.mount}.backup`, node.source.mount, { recursive: true });
    node.restartNode();
    await node.append();
    await node.expectAllOn(node.source);
  },
);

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
  await expect(node.append()).rejects.toThrow('Cannot find the state of');
  await node.restartHost();
  expect(await node.operator.delete()).toEqual([
    expect.stringContaining('nothing was deleted there'),
    expect.stringContaining(`${node.source.uri} was kept`),
  ]);
  expect(await node.source.hasData()).toBe(true);
});

test('an interrupted deletion keeps the previous primary if a snapshot file has vanished since [CUT-18]', async () => {
  const node = await afterCutover(['sqlite', 'local']);
  const obstacle = `${node.source.mount}/n1.quorumshift-retired-g3`;
  await writeFile(obstacle, '');
  const finalized = node.operator.ask((admin, n1) => admin.finalize({ ...n1, deletes: true }));
  await expect(finalized).rejects.toMatchObject({ code: 'fence.unexpected' });
  await node.restartHost(async () => {
    await rm(obstacle);
    await node.target.loseFile('snapshot');
  });
  await node.operator.drop();
  expect(await node.source.hasData()).toBe(true);
});

test('a detached mirror that cannot be opened is not dropped while the primary lacks a snapshot file [CUT-18]', async () => {
  const node = await ServedNode.start(['local', 'local']);
  await node.operator.mirror(node.target.uri);
  await node.restartHost(async () => {
    await rm(`${node.target.mount}/n1/log/log_meta`);
    await node.source.loseFile('snapshot');
  });
  await expect(node.operator.drop()).rejects.toMatchObject({ code: 'mirror.only-copy' });
  expect(await node.target.files()).toContainEqual(expect.stringMatching(/snapshot_\d+\/data$/));
});
