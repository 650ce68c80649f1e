import { cp, mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { createLocalFamily } from '../../../../storage/families/local/family.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { appendOf } from '../../../../storage/testing/conformance-env.ts';
import { applyToInstance } from '../../../../storage/testing/state-model.ts';

/** Five entries fill a segment. */
const family = createLocalFamily({ maxSegmentBytes: 200 });

const restores = {
  'as a directory': async (backup: string, log: string) => {
    await rm(log, { recursive: true });
    await rename(backup, log);
  },
  'file by file': async (backup: string, log: string) => {
    for (const name of await readdir(backup)) await rename(join(backup, name), join(log, name));
  },
};

/** The backup has as many entries as the log, but a new leader has replaced three of them. */
async function rewrittenSinceBackup() {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-restored-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const [backup, log] = [join(root, 'backup'), join(root, 'a/log')];
  const uris = family.expand(`local://${root}/a`);
  const instance = await family.open(uris, 'create', { files });
  onTestFinished(() => instance.close());
  await applyToInstance(instance, { ...appendOf(0n, 5, 1n), meta: { term: 2n } });
  await cp(log, backup, { recursive: true });
  await applyToInstance(instance, { truncate: { lastKept: 2n }, ...appendOf(2n, 3, 2n) });
  return { instance, uris, backup, log };
}

describe('a log that is restored while it is open for writing', () => {
  for (const [how, restore] of Object.entries(restores)) {
    test(`${how} is not continued by newer segments [CUT-12]`, async () => {
      const { instance, backup, log } = await rewrittenSinceBackup();
      await restore(backup, log);
      const names = await readdir(log);
      await expect(applyToInstance(instance, appendOf(5n, 1, 2n))).rejects.toThrow('replaced');
      expect(await readdir(log)).toEqual(names);
    });
  }

  test.each([{ firstKept: 6n }, { lastKept: 0n }])(
    'loses no segment to %o [CUT-12]',
    async (truncate) => {
      const { instance, backup, log } = await rewrittenSinceBackup();
      await restores['as a directory'](backup, log);
      const names = await readdir(log);
      await expect(applyToInstance(instance, { truncate })).rejects.toThrow('replaced');
      expect(await readdir(log)).toEqual(names);
    },
  );

  test('is not continued by the first append either [CUT-12]', async () => {
    const { instance, uris, backup, log } = await rewrittenSinceBackup();
    await instance.close();
    const idle = await family.open(uris, 'read-write', { files });
    onTestFinished(() => idle.close());
    await restores['as a directory'](backup, log);
    await expect(applyToInstance(idle, appendOf(5n, 1, 2n))).rejects.toThrow('replaced');
  });
});
