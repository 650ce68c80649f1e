/** A read of RocksDB that fails in the middle. `npm run test:nodes` runs this on every Node. */
import { statSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import type { ChunkStore } from '../../../../storage/engines/chunk-store.ts';
import { openRocksDbStore } from '../../../../storage/families/rocksdb/engine.ts';
import { descriptorsOf } from '../../../../storage/os/open-descriptors.ts';
import { makeMemoryDirectory } from '../../../setup/memory-directory.ts';
import { damageFile } from './damage-map.ts';

/** More than the 16 that RocksDB opens at once. It opens the others when it first reads them. */
const tableCount = 20n;

/** Creates a database with one chunk in each table, which Snappy compresses. */
async function database(): Promise<{ path: string; tables: string[] }> {
  const path = await makeMemoryDirectory('quorumshift-failed-scan-');
  onTestFinished(() => rm(path, { recursive: true }));
  const store = await openRocksDbStore({ path, mode: 'create', bulk: false });
  const bytes = Buffer.from(Array.from({ length: 9000 }, (_, i) => `entry ${i}`).join());
  for (let firstIndex = 1n; firstIndex <= tableCount; firstIndex += 1n) {
    const chunks = [{ firstIndex, piece: 0, bytes }];
    await store.write({ chunks, records: new Map(), durable: true });
    await store.flush?.();
  }
  await store.close();
  const names = (await readdir(path)).filter((name) => name.endsWith('.sst')).toSorted();
  expect(names).toHaveLength(Number(tableCount));
  return { path, tables: names.map((name) => join(path, name)) };
}

async function indexesIn(store: ChunkStore, to: bigint): Promise<bigint[]> {
  const found: bigint[] = [];
  for await (const group of store.chunks({ first: 1n, to, maxBytes: 100_000 }))
    found.push(...group.map(({ firstIndex }) => firstIndex));
  return found;
}

function openDescriptors(tables: readonly string[]): number[] {
  return tables.flatMap((table) => descriptorsOf(statSync(table, { bigint: true })));
}

test.each(['read-only', 'read-write'] as const)(
  'a block that cannot be decompressed is refused, and the database closes and opens again (%s) [FAM-11]',
  async (mode) => {
    const { path, tables } = await database();
    await damageFile(tables[9] ?? '', { kind: 'zero', at: 4096 });
    for (const _ of ['first opening', 'second opening']) {
      const store = await openRocksDbStore({ path, mode, bulk: false });
      await expect(indexesIn(store, tableCount)).rejects.toMatchObject({ code: 'data.corrupt' });
      expect(await indexesIn(store, 2n)).toEqual([1n, 2n]);
      await store.close();
      expect(openDescriptors(tables)).toEqual([]);
    }
  },
);

test('a reader fails and closes if the writer deletes a table after the opening [CUT-18]', async () => {
  const { path, tables } = await database();
  const store = await openRocksDbStore({ path, mode: 'read-only', bulk: false });
  const unopened = tables.filter((table) => openDescriptors([table]).length === 0);
  for (const table of unopened) await rm(table);
  await expect(indexesIn(store, tableCount)).rejects.toMatchObject({ code: 'io.failed' });
  await store.close();
  expect(openDescriptors(tables.filter((table) => !unopened.includes(table)))).toEqual([]);
});
