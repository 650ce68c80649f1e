import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { stateBytes } from '../../../activities/preflight/state-size.ts';
import { batchOf, EntryType } from '../../../storage/entry-batch.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';

test('the size of a log that begins with large entries is not estimated from those alone', async () => {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-size-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const families = defaultFamilies();
  const uris = families.expand(`local://${root}/a`);
  const instance = await families.open(uris, 'create', { files: nodeFileLayer });
  const entries = Array.from({ length: 1_600 }, (_, i) => ({
    index: BigInt(i + 1),
    term: 1n,
    type: EntryType.DATA,
    payload: Buffer.alloc(i < 200 ? 16_384 : 100),
  }));
  await instance.apply({
    entries: { after: 0n, batches: [batchOf(entries)] },
    meta: { term: 1n, votedFor: Buffer.from('10.0.0.1:8100:0:0') },
  });
  const estimate = await stateBytes(instance);
  await instance.close();
  const actual = entries.reduce((sum, { payload }) => sum + 24 + payload.length, 0);
  expect(Math.abs(estimate / actual - 1)).toBeLessThan(0.2);
});
