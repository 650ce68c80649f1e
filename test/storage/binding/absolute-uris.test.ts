import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { defaultFamilies } from '../../../storage/families/registry.ts';
import { absoluteUris, requestedUris } from '../../../storage/uris/absolute-uris.ts';

const families = defaultFamilies();

/** Three URIs, one of which differs. */
function instance(meta: string) {
  return { log: 'local:///a/log', meta, snapshot: '', groupId: 'g_0' };
}

const mixed = (merged: string, single: string) =>
  `local-mixed://merged_path=${merged}&&single_path=${single}`;

const relative = [
  'local://./data/a',
  'local://../a',
  'local://data/a',
  'sqlite://b',
  'rocksdb://./b',
  instance('local://raft_meta'),
  instance('local-merged://./meta'),
  instance(mixed('/shared', 'raft_meta')),
  instance(mixed('./shared', '/raft_meta')),
];

const unexpanded = [
  'local://~/data/a',
  'sqlite://~raft/b',
  'local://$HOME/data/a',
  'rocksdb://${HOME}/b',
  'sqlite:///~/b',
  'sqlite:///$HOME/b',
  instance(mixed('$DATA/shared', '/raft_meta')),
];

describe('paths that another process would understand in another way', () => {
  test.each(relative)('a relative one is no request: %j', (given) => {
    expect(() => requestedUris(families, given)).toThrow(/must begin with "\/"/);
  });

  test.each(relative)(
    'a relative one begins at the working directory of a command: %j',
    (given) => {
      const uris = typeof given === 'string' ? families.expand(given) : given;
      const absolute = absoluteUris(families, uris);
      expect(requestedUris(families, absolute)).toEqual(absolute);
      const paths = (of: typeof uris) => families.familyOf(of).places(of);
      expect(paths(absolute)).toEqual(paths(uris));
    },
  );

  test.each(unexpanded)('what a shell did not replace is refused everywhere: %j', (given) => {
    const uris = typeof given === 'string' ? families.expand(given) : given;
    for (const take of [requestedUris, absoluteUris]) {
      expect(() => take(families, uris)).toThrow(/"[~$][^/"]*" is not expanded/);
    }
  });

  test.each(['local:///data/a', 'sqlite:///data/~/$b', 'memory://name'])(
    'others stay as they were typed: %s',
    (uri) => {
      const uris = families.expand(uri);
      expect(requestedUris(families, uri)).toEqual(uris);
      expect(absoluteUris(families, uris)).toBe(uris);
    },
  );

  test('a directory that is called so is reached from the one that it is in', () => {
    const { log } = absoluteUris(families, families.expand('sqlite://./~/b'));
    expect(log).toBe(`sqlite://${join(process.cwd(), '~', 'b')}`);
  });
});
