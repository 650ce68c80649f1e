import { statSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { openRocksDbStore } from '../../../storage/families/rocksdb/engine.ts';
import { descriptorsOf } from '../../../storage/os/open-descriptors.ts';
import { makeMemoryDirectory } from '../../setup/memory-directory.ts';

const rows = 120n;

test('RocksDB reads a long log without keeping all its tables open', async () => {
  const path = await makeMemoryDirectory('quorumshift-many-tables-');
  onTestFinished(() => rm(path, { recursive: true }));
  // An opening for writing makes a table of the log.
  for (let firstIndex = 1n; firstIndex <= rows; firstIndex += 1n) {
    const mode = firstIndex === 1n ? 'create' : 'read-write';
    const written = await openRocksDbStore({ path, mode, bulk: false });
    const chunks = [{ firstIndex, piece: 0, bytes: Buffer.from(`row ${firstIndex}`) }];
    await written.write({ chunks, records: new Map(), durable: true });
    await written.close();
  }
  const tables = (await readdir(path)).filter((name) => name.endsWith('.sst'));
  expect(tables.length).toBeGreaterThan(100);

  const store = await openRocksDbStore({ path, mode: 'read-only', bulk: false });
  onTestFinished(() => store.close());
  const found: string[] = [];
  for await (const group of store.chunks({ first: 1n, to: rows, maxBytes: 100_000 })) {
    found.push(...group.map(({ bytes }) => bytes.toString()));
  }
  expect(found).toEqual(Array.from({ length: Number(rows) }, (_, i) => `row ${i + 1}`));
  const open = tables.flatMap((name) =>
    descriptorsOf(statSync(join(path, name), { bigint: true })),
  );
  expect(open.length).toBeLessThanOrEqual(64);
});
