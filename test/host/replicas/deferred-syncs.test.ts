import { expect, test } from 'vitest';

import { LateSyncs } from '../../../host/replicas/deferred-syncs.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { FailingFiles } from '../support/failing-files.ts';

test('a change waits for the syncs before it, and a failed one ends the work', async () => {
  const { layer } = new FailingFiles(new CrashFileLayer(1));
  await layer.makeDirectory('/a');
  const done: string[] = [];
  let release = () => {};
  const held = new Promise<void>((resolve) => (release = resolve));
  let failure: Error | null = null;
  const late = new LateSyncs({
    ...layer,
    syncDirectory: async (path) => {
      await held;
      done.push(`synced ${path}`);
      if (failure !== null) throw failure;
    },
    makeDirectory: async (path) => void done.push(`made ${path}`),
  });
  await late.layer.syncDirectory('/a');
  await late.layer.syncDirectory('/');
  const made = late.layer.makeDirectory('/a/b');
  expect(done).toEqual([]);
  release();
  await made;
  expect(done).toEqual(['synced /a', 'synced /', 'made /a/b']);
  failure = new Error('the disk has failed');
  await late.layer.syncDirectory('/a');
  await expect(late.layer.makeDirectory('/a/c')).rejects.toThrow('the disk has failed');
  await expect(late.end()).rejects.toThrow('the disk has failed');
  expect(done.at(-1)).toBe('synced /a');
});
