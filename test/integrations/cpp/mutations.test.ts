import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { beforeAll, describe, expect, test } from 'vitest';

import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { makeHostPlace } from '../../host/support/host-process.ts';
import { readEntries } from '../../host/support/host-session.ts';
import { started } from '../../host/support/hosts-of-a-test.ts';
import { missing } from '../../setup/toolchain.ts';
import { buildMs, cppPrograms } from './cpp-programs.ts';
import { StoreDriver } from './store-driver.ts';

const families = ['local', 'rocksdb', 'sqlite'];

/** Entries as the driver names them: their payloads are those of `entriesOf`. */
const usual = (first: number, last: number, term = 1) =>
  Array.from({ length: last - first + 1 }, (_, i) => `${first + i}:${term}:2:usual`).join(' ');

async function opened(member = 'local') {
  const place = await makeHostPlace(Object.fromEntries(families.map((name) => [name, name])));
  const host = await started(place);
  const driver = await StoreDriver.start();
  const { socket } = place;
  expect(await driver.open('s', { socket, member })).toBe('ok');
  return { place, host, driver };
}

describe.skipIf(missing('cpp'))('a store of the C++ client', () => {
  beforeAll(() => cppPrograms(), buildMs);

  test.each(families)(
    '%s: its log, terms and configurations are what was appended, for another session too',
    async (member) => {
      const { host, driver, place } = await opened(member);
      expect(await driver.ok('range', 's')).toBe('1..0');
      expect(await driver.append('s', [1, 300])).toBe('ok');
      await driver.ok('append', 's', 301, 301, 2, 0, 1);
      expect(await driver.append('s', [302, 400], { term: 4 })).toBe('ok');
      const found = await readEntries(host.client, member, { first: 1n, last: 300n });
      expect(found).toEqual(entriesOf(1n, 300n));
      await driver.open('next', { socket: place.socket, member });
      const whole = `${usual(1, 300)} 301:2:1: ${usual(302, 400, 4)}`;
      expect(await driver.ok('read', 'next', 1, 400)).toBe(whole);
      const terms = [0, 1, 300, 301, 302, 400, 401].map((i) => driver.ok('term', 'next', i));
      expect(await Promise.all(terms)).toEqual(['0', '1', '1', '2', '4', '4', '0']);
      expect(await driver.ok('entry', 'next', 350)).toBe('350:4:2:usual');
      expect(await driver.ask('entry', 'next', 401)).toMatch(/^log.out-of-range: /);
      expect(await driver.ok('configurations', 'next')).toBe('');
    },
  );

  test('a batch beyond one request is appended whole; an entry beyond the limit is refused, and the store goes on', async () => {
    const { driver, place } = await opened();
    expect(await driver.append('s', [1, 40], { bytes: 300_000 })).toBe('ok');
    expect(await driver.append('s', [41, 41], { bytes: 20_000_000 })).toBe('ok');
    const refused = await driver.append('s', [42, 42], { bytes: 64 * 1024 * 1024 });
    expect(refused).toMatch(/^limit.exceeded: .*entry 42, .*the limit is 67108864/);
    expect(await driver.append('s', [42, 42])).toBe('ok');
    expect(await driver.ok('read', 's', 1, 42)).toBe(usual(1, 42));
    await driver.open('next', { socket: place.socket, member: 'local', recentBytes: 0 });
    expect(await driver.ok('read', 'next', 1, 42)).toBe(usual(1, 42));
  });

  test('truncations, a replaced end and a reset: the log, its terms and what is in memory follow', async () => {
    const { driver } = await opened('sqlite');
    await driver.append('s', [1, 20]);
    await driver.ok('truncate-suffix', 's', 15);
    await driver.append('s', [16, 18], { term: 2 });
    await driver.ok('replace', 's', 17, 30, 3, 0, 2);
    await driver.ok('truncate-prefix', 's', 10);
    expect(await driver.ok('range', 's')).toBe('10..30');
    const whole = `${usual(10, 15)} ${usual(16, 16, 2)} ${usual(17, 30, 3)}`;
    expect(await driver.ok('read', 's', 10, 30)).toBe(whole);
    expect(await driver.ok('term', 's', 16)).toBe('2');
    expect(await driver.append('s', [32, 33], { term: 3 })).toMatch(/^log.gap: .*\(Send the /);
    expect(await driver.append('s', [30, 31], { term: 4 })).toMatch(/^log.conflict: /);
    expect(await driver.append('s', [31, 31], { term: 1 })).toMatch(/^log.term-falls: /);
    await driver.ok('truncate-prefix', 's', 50);
    expect(await driver.ok('range', 's')).toBe('50..49');
    await driver.ok('reset', 's', 100);
    expect(await driver.append('s', [100, 101], { term: 5 })).toBe('ok');
    expect(await driver.ok('read', 's', 100, 101)).toBe(usual(100, 101, 5));
    expect(await driver.ask('read', 's', 99, 100)).toMatch(/^log.out-of-range: /);
  });

  test('term and vote: neither goes back; other values are set and removed', async () => {
    const { driver, place } = await opened('rocksdb');
    await driver.ok('vote', 's', 3, '127.0.0.1:8300:0');
    expect(await driver.ask('vote', 's', 2)).toMatch(/^meta.term-falls: /);
    expect(await driver.ask('vote', 's', 3, '127.0.0.1:8301:0')).toMatch(/^meta.vote-changes: /);
    await driver.ok('set', 's', 'a', 'b');
    await driver.ok('set', 's', 'c', 'd');
    await driver.ok('remove', 's', 'a');
    expect(await driver.ok('metadata', 's')).toBe('3:127.0.0.1:8300:0 c=d');
    await driver.ok('vote', 's', 4);
    await driver.open('next', { socket: place.socket, member: 'rocksdb' });
    expect(await driver.ok('metadata', 'next')).toBe('4: c=d');
  });

  test('snapshots: files of a directory, and back into another', async () => {
    const { driver } = await opened('rocksdb');
    const directory = await mkdtemp(join(tmpdir(), 'quorumshift-cpp-'));
    await mkdir(join(directory, 'from/deep'), { recursive: true });
    await mkdir(join(directory, 'to'));
    const state = Buffer.alloc(3_000_000, 'state');
    await writeFile(join(directory, 'from/state'), state);
    await writeFile(join(directory, 'from/deep/empty'), '');
    const from = join(directory, 'from');
    const to = join(directory, 'to');
    expect(await driver.ok('latest-snapshot', 's')).toBe('none');
    expect(await driver.ask('read-snapshot', 's', to)).toMatch(/^snapshot.missing: /);
    await driver.append('s', [1, 5]);
    await driver.ok('write-snapshot', 's', 9, 3, from, 'state', 'deep/empty');
    const metadata = '9:3 peer=127.0.0.1:8300:0 id=9';
    expect(await driver.ok('latest-snapshot', 's')).toBe(metadata);
    expect(await driver.ok('read-snapshot', 's', to)).toBe(`${metadata} deep/empty state`);
    expect(state.equals(await readFile(join(to, 'state')))).toBe(true);
    expect(await readFile(join(to, 'deep/empty'), 'utf8')).toBe('');

    // The log ends below the snapshot: it goes on after it.
    expect(await driver.append('s', [10, 11], { term: 3 })).toBe('ok');
    expect(await driver.ok('range', 's')).toBe('10..11');
    expect(await driver.ok('term', 's', 9)).toBe('3');

    const write = (...words: readonly (string | number)[]) =>
      driver.ask('write-snapshot', 's', ...words);
    expect(await write(8, 3, from, 'state')).toMatch(/^snapshot.older: /);
    expect(await write(12, 3, from, 'absent')).toMatch(/^io.failed: .*absent/);
    expect(await write(12, 3, from, '../from/state')).toMatch(/^snapshot.invalid-path: /);
    await symlink('nowhere', join(from, 'link'));
    expect(await write(12, 3, from, 'link')).toMatch(/^io.failed: /);
    expect(await driver.ask('read-snapshot', 's', to)).toMatch(/^io.failed: .*File exists/);
    expect(await driver.ok('latest-snapshot', 's')).toBe(metadata);
    expect(await write(12, 3, from, 'deep/empty')).toBe('ok');
  });

  test('a whole tree keeps its unlisted, empty and absent parts, and what cannot be stored is refused [FAM-9]', async () => {
    const { driver, place } = await opened('rocksdb');
    const replica = { socket: place.socket, member: 'rocksdb' };
    expect(await driver.open('t', { ...replica, wholeTree: true })).toBe('ok');
    const [from, to] = [join(place.directory, 'from'), join(place.directory, 'to')];
    for (const path of ['db/sub', 'empty/inner', '../to']) {
      await mkdir(join(from, path), { recursive: true });
    }
    for (const name of ['state', 'extra', 'db/1.sst']) await writeFile(join(from, name), name);
    await symlink('../extra', join(from, 'db/link'));
    const listed = ['./state', 'db', 'gone/file', 'state'];
    await driver.ok('write-snapshot', 't', 9, 3, from, ...listed);

    const read = await driver.ok('read-snapshot', 't', to);
    expect(read.split(' ').slice(3).toSorted()).toEqual(listed);
    const tree = async (path: string) => (await readdir(path, { recursive: true })).toSorted();
    expect(await tree(to)).toEqual(await tree(from));
    for (const name of ['state', 'extra', 'db/1.sst', 'db/link']) {
      expect(await readFile(join(to, name))).toEqual(await readFile(join(from, name)));
    }

    const next = () => driver.ask('write-snapshot', 't', 10, 3, from, ...listed);
    await symlink('state', join(from, 'link'));
    expect(await next()).toMatch(/^snapshot.unsupported-file: .*"link"/);
    await rm(join(from, 'link'));
    await writeFile(Buffer.concat([Buffer.from(`${from}/`), Buffer.of(0xff)]), '');
    expect(await next()).toMatch(/^snapshot.unsupported-file: .*UTF-8/);
    expect(await driver.open('old', replica)).toBe('ok');
    expect(await driver.ask('read-snapshot', 'old', to)).toMatch(/^snapshot.client-too-old: /);
  });

  test('a replica that the host does not know is registered, and deleted once its store is closed', async () => {
    const place = await makeHostPlace({}, (directory) => ({ roots: [directory] }));
    const { socket, directory } = place;
    await started(place);
    const driver = await StoreDriver.start();
    const uri = `rocksdb://${directory}/n1`;
    expect(await driver.open('s', { socket, member: 'n1', uri })).toBe('ok');
    expect(await driver.append('s', [1, 9])).toBe('ok');
    await driver.ok('append', 's', 10, 10, 1, 0, 3);
    expect(await driver.ok('configurations', 's')).toBe('10:1:3:usual');
    expect(await driver.ask('delete', socket, 'kv/n1', 'test')).toMatch(/^replica.in-use: /);
    await driver.ok('close', 's');
    expect(await driver.ask('delete', socket, 'kv/n1', 'test')).toBe('ok');
    expect(await driver.ask('delete', socket, 'kv/n1', 'test')).toBe('ok');
    expect(await driver.open('s', { socket, member: 'n1', uri })).toBe('ok');
    expect(await driver.ok('range', 's')).toBe('1..0');
    const elsewhere = await driver.open('x', { socket, member: 'n2', uri: 'sqlite:///elsewhere' });
    expect(elsewhere).toMatch(/^path.not-allowed: /);
  });

  test('parts of one process share a session; a replica that the host does not serve is refused', async () => {
    const { driver, place } = await opened();
    const { socket } = place;
    expect(await driver.open('log', { socket, member: 'sqlite', shared: true })).toBe('ok');
    expect(await driver.open('votes', { socket, member: 'sqlite', shared: true })).toBe('ok');
    expect(await driver.append('log', [1, 2])).toBe('ok');
    expect(await driver.ok('range', 'votes')).toBe('1..2');
    const unknown = await driver.open('x', { socket, member: 'unknown' });
    expect(unknown).toMatch(
      /^session.unknown-replica: .*kv\/unknown.* \(Add the replica to the storage host/,
    );
    const long = await driver.open('x', { socket: `/${'x'.repeat(107)}`, member: 'local' });
    expect(long).toMatch(/^client.invalid-argument: .*longer than 107 bytes/);
  });
});
