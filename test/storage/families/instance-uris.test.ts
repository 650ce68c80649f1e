import { mkdir, mkdtemp, realpath, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { defaultFamilies } from '../../../storage/families/registry.ts';

const families = defaultFamilies();

function placesOf(uri: string): string[] {
  const uris = families.expand(uri);
  const places = families.familyOf(uris).places(uris);
  return places.map(({ path }) => path);
}

describe('where a URI leads, as typed [FAM-9]', () => {
  test('white space is part of a path, but braft drops its own from its own', () => {
    expect(placesOf('sqlite:///my data/b\tc')).toEqual(['/my data/b\tc']);
    expect(placesOf('rocksdb:///my data/b ')).toEqual(['/my data/b ']);
    expect(placesOf('local:///my data/a\t\n\v\f\r b')).toContain('/mydata/ab/log');
    // Neither is white space to C's isspace.
    expect(placesOf('local:///my\u00a0data/\u3000a')).toContain('/my\u00a0data/\u3000a/log');
  });

  test('what a command prints of a braft path is where braft writes', () => {
    expect(families.expand('local:///my data/a').log).toBe('local:///mydata/a/log');
  });

  test.each(['LOCAL', 'SQLite', ' rocksdb '])('the scheme "%s" is known', (scheme) => {
    expect(placesOf(`${scheme}:///a`)).toEqual(placesOf(`${scheme.trim().toLowerCase()}:///a`));
  });
});

describe('".." in a URI', () => {
  let root: string;

  beforeAll(async () => {
    root = await realpath(await mkdtemp(join(tmpdir(), 'quorumshift-uris-')));
    await mkdir(join(root, 'disk', 'deep'), { recursive: true });
    await mkdir(join(root, 'data'));
    await symlink(join(root, 'disk', 'deep'), join(root, 'data', 'link'));
    await symlink(join(root, 'gone'), join(root, 'data', 'dangling'));
  });

  afterAll(() => rm(root, { recursive: true }));

  test.each([
    ['data/link/../b', 'disk/b'],
    ['data/link/../../b', 'b'],
    ['data/link/./x/../b', 'data/link/b'],
    ['data/plain/../b', 'data/b'],
    ['data/link/..', 'disk'],
  ])('%s is %s, as for the kernel', (typed, place) => {
    expect(placesOf(`sqlite://${root}/${typed}`)).toEqual([join(root, place)]);
    expect(placesOf(`local://${root}/${typed}`)).toContain(join(root, place, 'log'));
  });

  test('behind a link that leads nowhere it is refused', () => {
    expect(() => placesOf(`sqlite://${root}/data/dangling/../b`)).toThrow(/dangling symbolic link/);
  });
});
