import { expect, test } from 'vitest';

import { firstRecord } from '../../../storage/binding/record/first-record.ts';
import { RecordStore } from '../../../storage/binding/record/record-store.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { makeDirectories } from '../../../storage/files/durable-files.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';

const families = defaultFamilies();
const replica = { cluster: 'kv', member: 'n1' };

/** The places of the primary that a record names as `uri`, with these directories on the disk. */
async function primaryPlaces(uri: string, directories: readonly string[]): Promise<string[]> {
  const files = new CrashFileLayer();
  for (const path of directories) await makeDirectories(files, path);
  const store = new RecordStore({ files, stateDir: '/state', replica, now: () => new Date() });
  await store.locked(({ write }) => {
    const next = firstRecord(replica, families.expand(uri));
    return write({ next, audit: { event: 'serve', by: 'test', details: {} } });
  });
  const uris = (await store.read())?.primary.uris ?? families.expand(uri);
  const places = families.familyOf(uris).places(uris);
  return places.map(({ path }) => path);
}

test.each([
  ['where an earlier release put it', ['/mydata/b'], '/mydata/b'],
  ['where it is said to lie', ['/my data/b', '/mydata/b'], '/my data/b'],
  ['where it is said to come to lie', ['/data'], '/my data/b'],
])('a record with a space in a path opens its instance %s [CUT-1]', async (_, present, place) => {
  expect(await primaryPlaces('sqlite:///my data/b', present)).toEqual([place]);
});
