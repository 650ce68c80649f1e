/** What the two formats cannot say, or cannot hold. */
import { cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { isSameInstance } from '../../../../storage/binding/fences/parking.ts';
import {
  isAhead,
  outlineOf,
  regression,
} from '../../../../storage/binding/migration/state-outline.ts';
import type { Instance, Mutation } from '../../../../storage/contracts.ts';
import { batchOf } from '../../../../storage/entry-batch.ts';
import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { entriesOf, rejectsWith, snapshotOf } from '../../../../storage/testing/conformance-env.ts';
import { missing } from '../../../setup/toolchain.ts';
import {
  formats,
  libraryDump,
  number,
  opened,
  oracle,
  raftEntry,
  scratch,
  unpack,
  writeVaultDb,
} from './raft-directories.ts';

const families = defaultFamilies();
const stateOf = (uri: string) => opened(uri, (instance) => instance.state());
const set = (key: string, value: Uint8Array): Mutation => ({
  meta: { auxiliary: new Map([[key, value]]) },
});
const appending = (entries: ReturnType<typeof entriesOf>): Mutation => ({
  entries: { after: 0n, batches: [batchOf(entries)] },
});

async function created(
  format: string,
  use: (instance: Instance) => Promise<unknown>,
  options = '',
) {
  const directory = join(await scratch(), 'raft');
  await opened(`${format}://${directory}${options}`, use, { mode: 'create' });
  return { directory, uri: `${format}://${directory}${options}` };
}

describe.each(formats)('%s', (format) => {
  test("another library's entries, vote and snapshot: refused [FAM-10]", async () => {
    await created(format, async (instance) => {
      const emptyNotNil = raftEntry(1n, 1n, 0);
      emptyNotNil.payload[2] = 5;
      const refused = [
        appending(entriesOf(1n, 1n)),
        appending([emptyNotNil]),
        { meta: { term: 5n } },
        set('', Buffer.from('value')),
        set('quorumshift/file/../outside', Buffer.from('value')),
        set('quorumshift/file/peers.json', Buffer.from('[]')),
      ];
      for (const mutation of refused)
        await rejectsWith('limit.exceeded', () => instance.apply(mutation));
      await rejectsWith('limit.exceeded', () =>
        instance.snapshots.begin(snapshotOf(1n, 'braft').meta),
      );
    });
  });

  test.skipIf(missing('go'))(
    'a vote that is half saved is none, until a node has run on the files and believes it [LOG-6]',
    async () => {
      const { uri, directory } = await created(format, async (instance) => {
        await instance.apply(appending([raftEntry(1n, 1n), raftEntry(2n, 1n)]));
        await instance.apply(set('LastVoteCand', Buffer.from('n1:12345')));
        await instance.apply(set('CurrentTerm', number(8n)));
        await instance.apply(set('LastVoteTerm', number(8n)));
      });
      expect((await stateOf(uri)).meta).toMatchObject({ term: 8n, votedFor: null });
      await oracle('delete', format, directory, 1, 1);
      expect((await stateOf(uri)).meta.votedFor).toEqual(Buffer.from('n1:12345'));
    },
  );

  test.skipIf(missing('go'))('a log that ends below its snapshot is empty [FAM-12]', async () => {
    const directory = join(await scratch(), 'raft');
    await oracle('fill', format, directory, 10, 10);
    await cp(join(await unpack('boltdb-emptied'), 'snapshots'), join(directory, 'snapshots'), {
      recursive: true,
    });
    const uri = `${format}://${directory}`;
    expect(await stateOf(uri)).toMatchObject({ firstIndex: 901n, lastIndex: 900n });
    expect(await opened(uri, ({ warnings }) => warnings.join())).toContain('up to 10 are left out');
    await opened(uri, () => {}, { mode: 'read-write' });
    expect((await libraryDump(format, directory)).entries).toEqual([]);
  });

  test("a program's lock on the bbolt file is respected, and its state can still be seen [CUT-3]", async () => {
    const { uri } = await created(format, (instance) =>
      instance.apply(appending([raftEntry(1n, 1n)])),
    );
    const [uris, family] = [families.expand(uri), families.familyOf(families.expand(uri))];
    const lock = await files.lock(family.programLock?.(uris) ?? '', 'exclusive');
    await rejectsWith('instance.locked', () => stateOf(uri));
    expect((await family.peek?.(uris, { files }))?.state.lastIndex).toBe(1n);
    if ('release' in lock) await lock.release();
  });

  test.each([
    ['peers.json', 2, 'recovery'],
    ['db.sqlite', 70_000, 'not a small side file'],
    ['wsnapshots/1', 1, 'not a small side file'],
    [format === 'wal' ? 'raft.db' : 'wal/wal-meta.db', 1, 'second log'],
  ])('%s: refused until it is moved away [FAM-12]', async (name, bytes, reason) => {
    const { uri, directory } = await created(format, async () => {});
    const path = join(directory, name);
    await mkdir(dirname(path), { recursive: true });
    await rm(path, { force: true });
    await writeFile(path, Buffer.alloc(bytes));
    expect((await rejectsWith('instance.stray-file', () => stateOf(uri))).message).toContain(
      reason,
    );
    await rm(path);
    expect((await stateOf(uri)).lastIndex).toBe(0n);
  });

  test('the note of 0.5.0 is read', async () => {
    const directory = join(await scratch(), 'raft');
    const file =
      families
        .familyOf(families.expand(`${format}:///`))
        .programLock?.(families.expand(`${format}://${directory}`)) ?? '';
    await mkdir(dirname(file), { recursive: true });
    await cp(`test/golden/raft-note-1.${format}.db`, file);
    if (format === 'wal')
      await writeFile(join(dirname(file), '00000000000000000077-0000000000000001.wal'), '');
    const { firstIndex, meta } = await stateOf(`${format}://${directory}`);
    expect([firstIndex, meta.term, meta.votedFor]).toEqual([77n, 8n, null]);
  });
});

describe('stable keys of 8 bytes in wal', () => {
  test("Vault's `removed` is a number, and any other must be declared [FAM-12]", async () => {
    const { directory } = await created(
      'wal',
      async (instance) => {
        await rejectsWith('uri.undeclared-key', () => instance.apply(set('other', number(1n))));
        for (const key of ['removed', 'a,b', 'text'])
          await instance.apply(set(key, number(0x0102n)));
      },
      '?numbers=a%2Cb&bytes=text',
    );
    const stored = (await readFile(join(directory, 'wal/wal-meta.db'))).toString('latin1');
    for (const text of ['removed\x02\x01\0', 'a,b\x02\x01\0', 'text\0\0\0\0\0\0\x01\x02'])
      expect(stored).toContain(text);
    const error = await rejectsWith('uri.undeclared-key', () =>
      stateOf(`wal://${directory}?bytes=text`),
    );
    expect(error.message).toContain('"a%2Cb"');
  });
});

describe('options of a URI', () => {
  test('are no part of the path or the identity', async () => {
    const [plain, given] = [
      'wal:///data/raft',
      'wal:///data/raft/?snapshots=external&numbers=a',
    ].map((uri) => families.expand(uri));
    expect(plain && given && (await isSameInstance({ files, families }, plain, given))).toBe(true);
    expect(families.expand('rocksdb:///data/b?snapshots=external').log).toBe('rocksdb:///data/b');
  });

  test.each(['?snapshot=external', '?numbers=', '?numbers=a&bytes=a', '?bytes=CurrentTerm'])(
    '%s: refused',
    (options) => {
      expect(() => families.expand(`wal:///data/raft${options}`)).toThrow('Cannot use storage URI');
    },
  );
});

test.each([
  [99, []],
  [98, ['vault.db is at entry 98, but the log begins at 100']],
])('vault.db at entry %i, and a log that begins at 100 [FAM-10]', async (index, hazards) => {
  const directory = await unpack('wal-vault-killed');
  await writeVaultDb(directory, index);
  expect(await opened(`wal://${directory}?snapshots=external`, (found) => found.hazards)).toEqual(
    hazards,
  );
});

test.skipIf(missing('go'))(
  'a log that Vault has emptied for a snapshot has not gone backwards [CUT-12]',
  async () => {
    const directory = await unpack('wal-vault-killed');
    const outline = () => opened(`wal://${directory}?snapshots=external`, outlineOf);
    const before = await outline();
    await oracle('delete', 'wal', directory, 100, 169);
    await writeVaultDb(directory, 120);
    expect(regression(await outline(), before)).toContain('but ended at 169');
    await writeVaultDb(directory, 500);
    const emptied = await outline();
    expect([regression(emptied, before), isAhead(emptied, before)]).toEqual([null, true]);
    await writeVaultDb(directory, 600);
    expect(isAhead(await outline(), emptied)).toBe(false);
  },
);
