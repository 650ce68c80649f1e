/** RocksDB keeps a table of its LOCK files in the process, which a failed opening leaves dirty. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { closeDatabase, openDatabase } from '../../../storage/families/rocksdb/database.ts';

test.for([1, 2, 2_500])(
  'a repaired database opens in the same process, for one writer only, after its LOCK file has failed to open (%i times)',
  async (failures) => {
    const path = await mkdtemp(join(tmpdir(), 'quorumshift-lock-'));
    onTestFinished(() => rm(path, { recursive: true }));
    const open = () => openDatabase(path, { path, mode: 'create', bulk: false });
    await mkdir(join(path, 'LOCK'));
    for (let i = 0; i < failures; i += 1) await expect(open()).rejects.toThrow('Is a directory');
    await rm(join(path, 'LOCK'), { recursive: true });
    const db = await open();
    await expect(open()).rejects.toThrow('lock hold by current process');
    await closeDatabase(db, path);
  },
);

test('an error names the database’s own file, although it was opened through another directory', async () => {
  const path = await mkdtemp(join(tmpdir(), 'quorumshift-lock-$&-'));
  onTestFinished(() => rm(path, { recursive: true }));
  const links = join(path, 'links');
  await mkdir(join(links, 'LOCK'), { recursive: true });
  const open = () => openDatabase(links, { path, mode: 'create', bulk: false });
  // The second attempt spells the directory differently.
  for (let i = 0; i < 2; i += 1)
    await expect(open()).rejects.toThrow(`${path}/LOCK: Is a directory`);
});
