/**
 * Follows the tutorials of one node as written. Every command must exit with 0, and
 * what a page claims is checked by data, never by the wording of the output.
 */
import { describe, expect, test } from 'vitest';

import { isExhaustive } from '../setup/sampling.ts';
import { missing } from '../setup/toolchain.ts';
import { Reader } from './reader.ts';
import { familiesOn, objectsIn, timeout } from './tutorial-checks.ts';

test('the tutorial of a backup copies a braft node and verifies the copy', async () => {
  const reader = await Reader.open('docs/tutorials/copy.md');
  expect(await reader.follow('Tutorial: copy a backup')).toMatch(/[0-9a-f]{64}/);
  await reader.finish();
});

describe.skipIf(missing('temporal'))('the tutorial', { timeout }, () => {
  test('of a stopped node keeps a write to the target through a rollback', async () => {
    const reader = await Reader.open('docs/tutorials/stopped-node.md');
    const both = { first: 'written before the migration', second: 'written to RocksDB' };
    expect(objectsIn(await reader.follow('Migrate'))).toEqual([{ storage: 'rocksdb', keys: 1 }]);
    expect(objectsIn(await reader.follow('Roll back'))).toEqual([
      { done: true },
      { storage: 'local', keys: 2 },
      both,
    ]);
    expect(objectsIn(await reader.follow('Migrate again and finalize'))).toEqual([
      { storage: 'rocksdb', keys: 2 },
      both,
    ]);
    await reader.finish();
  });

  test.runIf(isExhaustive && !missing('go'))(
    'of a live node neither fails nor loses a write',
    async () => {
      const reader = await Reader.open('docs/tutorials/live-node.md');
      await reader.follow('Migrate');
      expect(await familiesOn(reader, 'n1')).toEqual(['kv/n1 rocksdb local']);
      await reader.follow('Roll back');
      expect(await familiesOn(reader, 'n1')).toEqual(['kv/n1 local']);
      await reader.run('test ! -d $demo/n1/rocksdb');
      await reader.follow('Migrate again and finalize');
      expect(await familiesOn(reader, 'n1')).toEqual(['kv/n1 sqlite']);
      const checked = await reader.follow('Check that no write was lost');
      expect(objectsIn(checked)).toMatchObject([{ failed: 0, lost: 0 }]);
      await reader.finish();
    },
  );
});
