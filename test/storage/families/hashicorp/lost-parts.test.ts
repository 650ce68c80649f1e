/** Parts of a Raft directory that the libraries pass over, and that must not be lost unnoticed. */
import { cp, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { snapshotLoss } from '../../../../host/disk-checks/lost-snapshot.ts';
import type { Instance } from '../../../../storage/contracts.ts';
import { batchOf } from '../../../../storage/entry-batch.ts';
import { raftFamily } from '../../../../storage/families/hashicorp/family.ts';
import { walFormat } from '../../../../storage/families/hashicorp/wal/store.ts';
import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { rejectsWith } from '../../../../storage/testing/conformance-env.ts';
import { snapshotMeta } from '../../../host/support/hashicorp-writes.ts';
import { formatOf, opened, raftEntry, scratch, unpack } from './raft-directories.ts';

const hazardsOf = (uri: string) => opened(uri, ({ hazards }) => hazards);
const openForWriting = (uri: string) => opened(uri, () => {}, { mode: 'read-write' });

describe('a snapshot whose meta.json is damaged [FAM-11]', () => {
  async function damaged(name: string, id: string): Promise<string> {
    const directory = await unpack(name);
    await truncate(join(directory, 'snapshots', id, 'meta.json'), 20);
    return `${formatOf(name)}://${directory}`;
  }

  test('is refused if nothing else holds its entries', async () => {
    const uri = await damaged('boltdb-emptied', '3-900-1798278107198');
    expect(await hazardsOf(uri)).toEqual([expect.stringContaining('entries 1..900')]);
    await rejectsWith('data.corrupt', () => openForWriting(uri));
    // Vault's directories have no meta.json.
    expect(await hazardsOf(`${uri}?snapshots=external`)).toEqual([]);
  });

  test('is ignored if an older snapshot and the log hold them', async () => {
    expect(await hazardsOf(await damaged('wal-truncated', '2-300-1798278106356'))).toEqual([]);
  });
});

test.each(['backup.snap', '2-300-1798278106356/notes', '2-150-1798278106337/notes'])(
  'snapshots/%s is refused until it is moved away [FAM-12]',
  async (name) => {
    const directory = await unpack('wal-truncated');
    const path = join(directory, 'snapshots', name);
    await writeFile(path, 'the only copy');
    await writeFile(join(directory, 'snapshots/permTest'), '');
    const error = await rejectsWith('instance.stray-file', () => hazardsOf(`wal://${directory}`));
    expect(error.message).toContain(path);
    await rm(path);
    expect(await hazardsOf(`wal://${directory}`)).toEqual([]);
  },
);

test('a snapshot that is deleted under a writer is noticed, and the next one repairs it [FAM-10]', async () => {
  const directory = await unpack('wal-truncated');
  const where = { files, families: defaultFamilies() };
  const use = async (instance: Instance): Promise<void> => {
    expect(await snapshotLoss(where, instance)).toBeNull();
    await rm(join(directory, 'snapshots'), { recursive: true });
    expect(await snapshotLoss(where, instance)).toContain('state.bin');
    const { lastIndex, meta } = instance.state();
    const writer = await instance.snapshots.begin(snapshotMeta(lastIndex, meta.term));
    await writer.file({ path: 'state.bin', userMeta: null }, [Buffer.from('state')]);
    await instance.apply({ snapshot: await writer.prepare() });
    expect(await snapshotLoss(where, instance)).toBeNull();
  };
  await opened(`wal://${directory}`, use, { mode: 'read-write' });
  expect(await hazardsOf(`wal://${directory}`)).toEqual([]);
});

test('a writer removes no segment that is newer than wal-meta.db [FAM-11]', async () => {
  const root = await scratch();
  const [uri, meta] = [`wal://${root}/raft`, join(root, 'raft/wal/wal-meta.db')];
  const entries = Array.from({ length: 40 }, (_, i) => raftEntry(BigInt(i + 1), 1n));
  await opened(
    uri,
    async (instance) => {
      await cp(meta, join(root, 'old'));
      await instance.apply({ entries: { after: 0n, batches: [batchOf(entries)] } });
    },
    { mode: 'create', family: raftFamily(walFormat(1024)) },
  );
  const current = await readFile(meta);
  await cp(join(root, 'old'), meta);
  await rejectsWith('data.corrupt', () => openForWriting(uri));
  await writeFile(meta, current);
  expect(await opened(uri, (instance) => instance.state().lastIndex)).toBe(40n);
});

test.each([
  ['boltdb-never-voted', 'raft.db'],
  ['wal-truncated', 'wal/wal-meta.db'],
])('%s: a meta page that has been overwritten is reported [FAM-11]', async (name, file) => {
  const directory = await unpack(name);
  const path = join(directory, file);
  await writeFile(path, (await readFile(path)).fill(0, 0, 512));
  expect(await opened(`${formatOf(name)}://${directory}`, ({ warnings }) => warnings)).toEqual([
    expect.stringContaining('invalid meta page'),
  ]);
});
