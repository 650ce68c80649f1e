/** Imports whose term and vote go to braft's shared LevelDB, where no fence covers them. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterEach, beforeEach, expect, test } from 'vitest';

import { importOffline } from '../../../storage/binding/offline/offline-import.ts';
import type { Instance, InstanceUris } from '../../../storage/contracts.ts';
import { compareInstances } from '../../../storage/equivalence/compare.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { stagingMarkerName } from '../../../storage/files/staging-marker.ts';
import { copyState } from '../../../storage/image/copy-state.ts';
import { unpackFixture } from '../families/local/braft-fixtures.ts';

const families = defaultFamilies();
let directory: string;
let source: Instance;

function placeOf(name: string): InstanceUris {
  const shared = { meta: `local-merged://${directory}/votes`, groupId: 'kv_0' };
  return { ...families.expand(`local://${directory}/${name}`), ...shared };
}

function importBy(layer: FileLayer, meanwhile?: () => Promise<void>): Promise<unknown> {
  return importOffline({ families, files: layer, uris: placeOf('b') }, async (staging) => {
    await copyState(source, staging);
    await meanwhile?.();
  });
}

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'quorumshift-shared-import-'));
  unpackFixture('full-1', join(directory, 'a'));
  source = await families.open(families.expand(`local://${directory}/a`), 'read-only', { files });
});

afterEach(async () => {
  await source.close();
  await rm(directory, { recursive: true, force: true });
});

const cutOff = () => Promise.reject(new Error('cut off'));

test.each<[string, Partial<FileLayer>]>([
  [
    'while it is published',
    {
      removeFile: (path) => (path.endsWith(stagingMarkerName) ? cutOff() : files.removeFile(path)),
    },
  ],
  ['before its fences are taken away', { exchange: cutOff }],
])('an import that is cut off %s is not stopped by its own key [BOOT-4]', async (_, failing) => {
  await expect(importBy({ ...files, ...failing })).rejects.toThrow('cut off');
  await importBy(files);
  const target = await families.open(placeOf('b'), 'read-only', { files });
  const { equal } = await compareInstances(source, target);
  await target.close();
  expect(equal).toBe(true);
});

test('a vote that another node stores under the key meanwhile is kept [BOOT-1]', async () => {
  const meta = { term: 900n, votedFor: Buffer.from('10.0.0.1:8000:0') };
  const vote = async () => {
    const other = await families.open(placeOf('other'), 'create', { files });
    await other.apply({ meta });
    await other.close();
  };
  const refused = { code: 'instance.not-empty' };
  await expect(importBy(files, vote)).rejects.toMatchObject(refused);
  await expect(importBy(files)).rejects.toMatchObject(refused);
  const other = await families.open(placeOf('other'), 'read-only', { files });
  const kept = other.state().meta;
  await other.close();
  expect(kept).toMatchObject(meta);
});
