import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { voteFileName } from '../../../storage/engines/vote-file.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { withoutLocks } from '../../../storage/files/without-locks.ts';
import { appendOf } from '../../../storage/testing/conformance-env.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';

const families = defaultFamilies();

async function running(scheme: string) {
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-unlocked-'));
  const uris = families.expand(`${scheme}://${directory}/n1`);
  const writer = await families.open(uris, 'create', { files });
  onTestFinished(() => writer.close().then(() => rm(directory, { recursive: true })));
  const elect = () => {
    const { lastIndex, meta } = writer.state();
    const term = meta.term + 1n;
    return applyToInstance(writer, { ...appendOf(lastIndex, 1, term), meta: { term } });
  };
  return { uris, writer, elect };
}

test.each(['rocksdb', 'sqlite'])(
  'a new term during an unlocked opening of %s is no damage [FAM-11]',
  async (scheme) => {
    const { uris, elect } = await running(scheme);
    const open: FileLayer['open'] = async (path, mode) => {
      if (path.endsWith(voteFileName)) await elect();
      return files.open(path, mode);
    };
    const reader = await families.open(uris, 'read-only', {
      files: { ...withoutLocks(files), open },
    });
    expect(reader.state()).toMatchObject({ lastIndex: 1n, meta: { term: 2n } });
    await reader.close();
  },
);

test('a flush during an unlocked opening of rocksdb hides no entry [FAM-11]', async () => {
  const { uris, writer, elect } = await running('rocksdb');
  for (let index = 1n; index <= 20n; index += 1n) {
    await elect();
    const [reader] = await Promise.all([
      families.open(uris, 'read-only', { files: withoutLocks(files) }),
      families.familyOf(uris).inProcess?.flush?.(writer),
    ]);
    expect(reader.state().lastIndex).toBe(index);
    await reader.close();
  }
});
