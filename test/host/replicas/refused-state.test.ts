import { readdir } from 'node:fs/promises';

import { describe, expect, test } from 'vitest';

import { batchOf } from '../../../storage/entry-batch.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { makeHostPlace } from '../support/host-process.ts';
import { replica as operator, started } from '../support/hosts-of-a-test.ts';

describe('a replica on whose state no node could start', () => {
  test.each(['local', 'rocksdb', 'sqlite'])(
    'is refused by name in %s, with the way back; the others are served [FAM-10] [I5]',
    async (family) => {
      const place = await makeHostPlace({ n1: family, n2: family });
      const uris = defaultFamilies().expand(`${family}://${place.directory}/n2`);
      const instance = await defaultFamilies().open(uris, 'create', { files });
      await instance.apply({
        meta: { term: 3n },
        entries: { after: 0n, batches: [batchOf(entriesOf(1n, 9n))] },
      });
      // No snapshot holds what goes.
      await instance.apply({ truncate: { firstKept: 5n } });
      await instance.close();
      await started(place);
      const refused = await operator(place, 'show', 'kv/n2');
      expect(refused.answer).toMatchObject({
        refusal: expect.stringContaining('entries 1..4 are missing: the log begins at 5'),
        situation: expect.stringContaining('add it again, so that the leader sends it everything'),
      });
      expect((await operator(place, 'show', 'kv/n1')).answer['refusal']).toBe('');
    },
  );
});

describe('a replica whose URI names another family than its storage has', () => {
  test.each([
    { family: 'sqlite', named: 'rocksdb' },
    { family: 'rocksdb', named: 'sqlite' },
    { family: 'local', named: 'rocksdb' },
    { family: 'sqlite', named: 'local' },
  ])(
    '$named instead of $family: is refused with the right URI, and nothing is made [FAM-10]',
    async ({ family, named }) => {
      const place = await makeHostPlace({ n1: named });
      const path = `${place.directory}/n1`;
      const uris = defaultFamilies().expand(`${family}://${path}`);
      const instance = await defaultFamilies().open(uris, 'create', { files });
      await instance.apply({ meta: { term: 3n } });
      await instance.close();
      const before = await readdir(path);
      await started(place);
      const { refusal } = (await operator(place, 'show', 'kv/n1')).answer;
      expect(refusal).toContain(`at that path is ${family}://${path}`);
      expect(await readdir(path)).toEqual(before);
    },
  );
});
