/**
 * Follows the README and each tutorial as written. Every command must exit with 0, and what a page
 * claims is checked by data, never by the wording of the output.
 */
import { describe, expect, test } from 'vitest';

import { missing } from '../setup/toolchain.ts';
import { Reader } from './reader.ts';

/** A fleet's tutorial takes a minute on idle cores, and its first run builds the Go example. */
const timeout = 600_000;

interface ListedReplica {
  readonly replica: string;
  readonly primary: { readonly family: string };
  readonly mirror?: { readonly family: string };
}

/** The lines of an output that are JSON objects. */
function objectsIn<Shape>(output: string): Shape[] {
  const lines = output.split('\n').filter((line) => line.startsWith('{'));
  return lines.map((line): Shape => JSON.parse(line));
}

/** For each replica of these machines, in order: the family of its primary, then of its mirror. */
async function familiesOn(reader: Reader, machines: string): Promise<string[]> {
  const listed = await reader.run(`for machine in ${machines}; do
    quorumshift replica list --socket $demo/$machine/host-admin.sock -o jsonl
  done`);
  return objectsIn<ListedReplica>(listed).map(({ replica, primary, mirror }) =>
    [replica, primary.family, mirror?.family].join(' ').trim(),
  );
}

const onEach = (...replicas: string[]) =>
  ['n1', 'n2', 'n3'].flatMap((member) => replicas.map((text) => text.replace('*', member)));

const nothingLost = (nodes: number) =>
  Array.from({ length: nodes }, () => expect.objectContaining({ lost: 0 }));

test('the README copies a braft node and verifies the copy', async () => {
  const reader = await Reader.open('README.md');
  expect(await reader.follow('Your first migration')).toMatch(/[0-9a-f]{64}/);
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

  test.skipIf(missing('go'))('of a live node neither fails nor loses a write', async () => {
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
  });

  test.skipIf(missing('go'))(
    'of a family installs it, and migrates there and back [FAM-6] [FAM-7]',
    async () => {
      const reader = await Reader.open('docs/tutorials/own-family.md');
      await reader.follow('Migrate to LMDB');
      expect(await familiesOn(reader, 'n1')).toEqual(['kv/n1 lmdb']);
      await reader.follow('Migrate back');
      expect(await familiesOn(reader, 'n1')).toEqual(['kv/n1 local']);
      const checked = await reader.follow('Check that no write was lost');
      expect(objectsIn(checked)).toMatchObject([{ failed: 0, lost: 0 }]);
      await reader.finish();
    },
  );

  test.skipIf(missing('go'))('of a cluster moves all members, back, and again', async () => {
    const reader = await Reader.open('docs/tutorials/cluster.md');
    await reader.follow('Migrate');
    expect(await familiesOn(reader, 'n1 n2 n3')).toEqual(onEach('kv/* rocksdb local'));
    await reader.follow('Roll back');
    expect(await familiesOn(reader, 'n1 n2 n3')).toEqual(onEach('kv/* local'));
    await reader.follow('Migrate again and finalize');
    expect(await familiesOn(reader, 'n1 n2 n3')).toEqual(onEach('kv/* rocksdb'));
    expect(await reader.run('grep -c rocksdb:// $demo/inventory.yaml')).toBe('3\n');
    expect(objectsIn(await reader.follow('Check that no write was lost'))).toEqual(nothingLost(3));
    await reader.finish();
  });

  test.skipIf(missing('go'))('of a fleet moves the canary first, on a schedule', async () => {
    const reader = await Reader.open('docs/tutorials/fleet.md');
    const families = () => familiesOn(reader, 'n1 n2 n3');
    await reader.follow('Rehearse the canary and roll back');
    expect(await families()).toEqual(onEach('kv/* local', 'orders/* local'));
    await reader.follow('Create a schedule');
    expect(await families()).toEqual(onEach('kv/* rocksdb local', 'orders/* local'));
    await reader.follow('Approve the second wave and finalize');
    expect(await families()).toEqual(onEach('kv/* rocksdb', 'orders/* rocksdb'));
    expect(objectsIn(await reader.follow('Check that no write was lost'))).toEqual(nothingLost(6));
    await reader.finish();
  });
});
