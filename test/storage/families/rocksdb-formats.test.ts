import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, describe, expect, test } from 'vitest';

import type { Family } from '../../../storage/contracts.ts';
import { openRocksDbStore } from '../../../storage/families/rocksdb/engine.ts';
import { rocksdbFamily as family } from '../../../storage/families/rocksdb/family.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { appendOf, snapshotOf, withSubject } from '../../../storage/testing/conformance-env.ts';
import { foundCases, snapshotCases } from '../../../storage/testing/conformance-life.ts';
import { treeCases } from '../../../storage/testing/conformance-trees.ts';

const root = await mkdtemp(join(tmpdir(), 'quorumshift-formats-'));
afterAll(() => rm(root, { recursive: true, force: true }));

let instances = 0;
const env = {
  family,
  context: { files },
  uris: () => family.expand(`rocksdb://${root}/${++instances}`),
};

async function recordsOfLatest() {
  const store = await openRocksDbStore({
    path: `${root}/${instances}/db`,
    mode: 'read-only',
    bulk: false,
  });
  const records = await store.records();
  await store.close();
  return records;
}

test('an append to a new database rewrites no record', () =>
  withSubject(env, async (subject) => {
    const before = await recordsOfLatest();
    await subject.apply(appendOf(0n, 5));
    await subject.reopen();
    expect(await recordsOfLatest()).toEqual(before);
  }));

test('a prefix truncation frees its space without further writes', () =>
  withSubject(env, async (subject) => {
    const list = [1n, 2n, 3n, 4n].map((index) => ({
      index,
      term: 1n,
      type: 2,
      payload: randomBytes(500_000),
    }));
    await subject.apply({ entries: { after: 0n, list } });
    await subject.reopen();
    await subject.apply({ truncate: { firstKept: 4n } });
    const bytes = async () => {
      const directory = `${root}/${instances}/db`;
      const found = await Promise.all(
        (await readdir(directory)).map((name) => stat(join(directory, name))),
      );
      return found.reduce((sum, { size }) => sum + size, 0);
    };
    await expect.poll(bytes).toBeLessThan(700_000);
  }));

test('a snapshot that braft could not load is not converted [FAM-13]', () =>
  withSubject(env, async (subject) => {
    const file = { path: '__raft_snapshot_meta', userMeta: null, content: Buffer.from('data') };
    await subject.apply({ snapshot: { ...snapshotOf(3n, 'three'), files: [file] } });
    await subject.instance.close();
    await expect(family.inProcess?.convert(subject.uris, { files })).rejects.toMatchObject({
      code: 'snapshot.invalid-path',
    });
    await subject.reopen();
  }));

describe('a database that was converted for its process [FAM-13]', () => {
  const converting: Family = {
    ...family,
    open: async (uris, mode, context) => {
      if (mode !== 'create') return family.open(uris, mode, context);
      await (await family.open(uris, mode, context)).close();
      await family.inProcess?.convert(uris, context);
      return family.open(uris, 'read-write', context);
    },
  };
  test.each([...snapshotCases, ...treeCases, ...foundCases])('$name', (one) =>
    one.run({ ...env, family: converting }),
  );
});
