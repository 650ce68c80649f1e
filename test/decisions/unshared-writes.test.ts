/** Whether one copy holds a write that another lacks. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import {
  unsharedWrites,
  type UnsharedWrites,
} from '../../storage/binding/migration/unshared-writes.ts';
import type { Instance } from '../../storage/contracts.ts';
import { EntryType } from '../../storage/entry-batch.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { appendOf, snapshotOf } from '../../storage/testing/conformance-env.ts';
import { applyToInstance, type ModelMutation } from '../../storage/testing/state-model.ts';
import { families } from './machine.ts';

async function copyOf(writes: readonly ModelMutation[]): Promise<Instance> {
  const directory = mkdtempSync(join(tmpdir(), 'unshared-'));
  const uris = families.expand(`local://${directory}`);
  const instance = await families.open(uris, 'create', { files: nodeFileLayer });
  onTestFinished(async () => {
    await instance.close();
    rmSync(directory, { recursive: true });
  });
  for (const write of writes) await applyToInstance(instance, write);
  return instance;
}

function log(count: number, term = 1n): ModelMutation {
  return { ...appendOf(0n, count), meta: { term } };
}

function vote(port: number): ModelMutation {
  return { meta: { term: 1n, votedFor: Buffer.from(`127.0.0.1:${port}:0`) } };
}

function compacted(index: bigint): ModelMutation {
  return { snapshot: snapshotOf(index, 'state'), truncate: { firstKept: index + 1n } };
}

const fourth = { index: 4n, term: 1n, type: EntryType.DATA, payload: Buffer.from('another') };
const otherFourth = { entries: { after: 3n, list: [fourth] } };

test.for<[string, UnsharedWrites, ModelMutation[], ModelMutation[]]>([
  ['is empty', 'none', [], [log(3)]],
  ['is equal', 'none', [log(3), vote(1)], [log(3), vote(1)]],
  ['is a beginning of the kept one', 'none', [log(3)], [log(5), vote(1)]],
  ['has voted in an earlier term', 'none', [log(3), vote(1)], [log(3, 2n)]],
  ['has only the last entry in common', 'none', [log(4)], [log(5), compacted(3n)]],
  ['has a later term', 'certain', [log(3, 2n)], [log(5)]],
  [
    'has an entry of a later term',
    'certain',
    [log(2), appendOf(2n, 1, 2n)],
    [log(5), compacted(4n)],
  ],
  ['has another vote', 'certain', [log(3), vote(1)], [log(3), vote(2)]],
  ['has the only vote', 'certain', [log(3), vote(1)], [log(3)]],
  ['has one more entry', 'certain', [log(4)], [log(3)]],
  ['has a later snapshot', 'certain', [log(4), compacted(4n)], [log(3)]],
  ['has another entry at the same index and term', 'certain', [log(3), otherFourth], [log(5)]],
  [
    'differs only before its last entry',
    'certain',
    [log(3), otherFourth, appendOf(4n, 1)],
    [log(5)],
  ],
  ['has one more entry of an earlier term', 'replaceable', [log(4)], [log(3, 2n)]],
  ['ends before the first entry of the kept one', 'unknown', [log(3)], [log(5), compacted(3n)]],
  ['has only an earlier snapshot', 'unknown', [log(3), compacted(3n)], [log(5)]],
])('a copy that %s has the unshared writes: %s [CUT-26]', async ([, expected, given, kept]) => {
  expect(await unsharedWrites({ given: await copyOf(given), kept: await copyOf(kept) })).toBe(
    expected,
  );
});
