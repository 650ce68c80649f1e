import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { connect } from '../../../storage/engines/sqlite-connection.ts';
import { openRocksDbStore } from '../../../storage/families/rocksdb/engine.ts';
import { sqliteFamily } from '../../../storage/families/sqlite/family.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { appendOf } from '../../../storage/testing/conformance-env.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';

test('RocksDB gives the rows before a damaged one, and then refuses [FAM-11]', async () => {
  const path = await mkdtemp(join(tmpdir(), 'quorumshift-damaged-row-'));
  onTestFinished(() => rm(path, { recursive: true }));
  const damaged = randomBytes(1000);
  const chunks = [1n, 2n, 3n, 4n, 5n].map((firstIndex) => {
    return { firstIndex, piece: 0, bytes: firstIndex === 4n ? damaged : randomBytes(1000) };
  });
  const written = await openRocksDbStore({ path, mode: 'create', bulk: false });
  await written.write({ chunks, records: new Map(), durable: true });
  await written.close();
  // An opening for writing makes a table of the log.
  await (await openRocksDbStore({ path, mode: 'read-write', bulk: false })).close();
  const table = join(path, (await readdir(path)).find((name) => name.endsWith('.sst')) ?? '');
  const bytes = await readFile(table);
  const at = bytes.indexOf(damaged);
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  await writeFile(table, bytes);

  const store = await openRocksDbStore({ path, mode: 'read-only', bulk: false });
  const found: bigint[] = [];
  const readAll = async () => {
    for await (const group of store.chunks({ first: 1n, to: 5n, maxBytes: 100_000 })) {
      found.push(...group.map(({ firstIndex }) => firstIndex));
    }
  };
  await expect(readAll()).rejects.toMatchObject({ code: 'data.corrupt' });
  await store.close();
  expect(found).toEqual([1n, 2n, 3n]);
});

test('a read names the one entry whose row is missing, and does not skip it [FAM-11]', async () => {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-missing-row-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const [uris, context] = [sqliteFamily.expand(`sqlite://${root}/a`), { files: nodeFileLayer }];
  const written = await sqliteFamily.open(uris, 'create', context);
  for (const after of [0n, 1n, 2n]) await applyToInstance(written, appendOf(after, 1));
  await written.close();
  const database = connect(join(root, 'a/db/state.sqlite'), (db) => db);
  database.exec('DELETE FROM chunk WHERE first = 2');
  database.close();

  const instance = await sqliteFamily.open(uris, 'read-only', context);
  onTestFinished(() => instance.close());
  const readAll = async () => {
    for await (const batch of instance.read(1n, 3n)) expect(batch.firstIndex).toBe(1n);
  };
  await expect(readAll()).rejects.toThrow('entry 2 is missing or damaged');
});
