/** Follows the tutorials of a cluster and a fleet, as tutorials.test.ts does those of a node. */
import { describe, expect, test } from 'vitest';

import { missing } from '../setup/toolchain.ts';
import { Reader } from './reader.ts';
import { familiesOn, objectsIn, timeout } from './tutorial-checks.ts';

const onEach = (...replicas: string[]) =>
  ['n1', 'n2', 'n3'].flatMap((member) => replicas.map((text) => text.replace('*', member)));

const nothingLost = (nodes: number) =>
  Array.from({ length: nodes }, () => expect.objectContaining({ lost: 0 }));

describe.skipIf(missing('temporal') || missing('go'))('the tutorial', { timeout }, () => {
  test('of a cluster moves all members, back, and again', async () => {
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

  test('of a fleet moves the canary first, on a schedule', async () => {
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
