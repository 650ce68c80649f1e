import { cp, mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

import { beforeAll, describe, expect, test } from 'vitest';

import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { makeHostPlace } from '../../host/support/host-process.ts';
import { openReplica, readEntries } from '../../host/support/host-session.ts';
import { replica, started } from '../../host/support/hosts-of-a-test.ts';
import { missing } from '../../setup/toolchain.ts';
import { buildMs, cppPrograms } from './cpp-programs.ts';
import { repeatedly } from './repeatedly.ts';
import { StoreDriver, type StoreOptions } from './store-driver.ts';

async function opened(options: Partial<StoreOptions> = {}) {
  const place = await makeHostPlace({ n1: 'rocksdb', n2: 'local' });
  const host = await started(place);
  const driver = await StoreDriver.start();
  const { socket } = place;
  expect(await driver.open('s', { socket, member: 'n1', ...options })).toBe('ok');
  return { place, host, driver };
}

/** Appends one entry after the other until it is stopped; the last index. */
const steadily = (driver: StoreDriver) =>
  repeatedly((last) => driver.ok('append', 's', last + 1, last + 1, 1, 0, 2));

describe.skipIf(missing('cpp'))('a store of the C++ client whose host', () => {
  beforeAll(() => cppPrograms(), buildMs);

  test('is killed and restarted under load: no call fails, and every entry is there', async () => {
    const { place, host, driver } = await opened();
    const directory = await mkdtemp(join(tmpdir(), 'quorumshift-cpp-'));
    const state = Buffer.alloc(30_000_000, 'state');
    await writeFile(join(directory, 'state'), state);
    const stop = steadily(driver);
    const snapshot = driver.ask('write-snapshot', 's', 1, 1, directory, 'state');
    await host.end('SIGKILL');
    const vote = driver.ask('vote', 's', 7, '127.0.0.1:8300:0');
    const next = await started(place);
    expect(await Promise.all([vote, snapshot])).toEqual(['ok', 'ok']);
    await mkdir(join(directory, 'fetched'));
    const fetched = driver.ask('read-snapshot', 's', join(directory, 'fetched'));
    await next.end('SIGTERM');
    const { client } = await started(place);
    expect(await fetched).toMatch(/^ok 1:1 /);
    expect(state.equals(await readFile(join(directory, 'fetched/state')))).toBe(true);
    expect(await driver.ok('vote', 's', 8)).toBe('');
    const last = BigInt(await stop());
    expect(await readEntries(client, 'n1', { first: 1n, last })).toEqual(entriesOf(1n, last));
    expect(driver.lines.join('\n')).toMatch(/kv\/n1: waits for the storage host: host.unreachable/);
  });

  test('stands still: calls wait, and entries in memory are read meanwhile', async () => {
    const { host, driver } = await opened();
    await driver.append('s', [1, 50]);
    host.child.kill('SIGSTOP');
    const waiting = [driver.append('s', [51, 60]), driver.ask('vote', 's', 2)];
    expect(await driver.ok('entry', 's', 50)).toBe('50:1:2:usual');
    expect(await driver.ok('range', 's')).toBe('1..50');
    host.child.kill('SIGCONT');
    expect(await Promise.all(waiting)).toEqual(['ok', 'ok']);
    expect(await driver.ok('range', 's')).toBe('1..60');
  });

  test('stands still for longer than appends may wait: they fail, votes wait, and the store goes on with what became durable', async () => {
    const { host, driver } = await opened({ appendTimeoutMs: 300 });
    await driver.append('s', [1, 5]);
    host.child.kill('SIGSTOP');
    const vote = driver.ask('vote', 's', 2);
    expect(await driver.append('s', [6, 8])).toMatch(/^client.timeout: /);
    expect(await driver.append('s', [6, 8])).toMatch(/^client.timeout: /);
    host.child.kill('SIGCONT');
    expect(await vote).toBe('ok');
    await expect.poll(() => driver.ask('replace', 's', 6, 7, 2, 0, 2)).toBe('ok');
    const found = await readEntries(host.client, 'n1', { first: 1n, last: 7n });
    expect(found).toEqual([...entriesOf(1n, 5n), ...entriesOf(6n, 7n, 2n)]);
    expect(await driver.ok('range', 's')).toBe('1..7');
    expect(await driver.ok('term', 's', 6)).toBe('2');
  });

  test('is away: close ends calls that wait, and opening waits as long as it may', async () => {
    const { place, host, driver } = await opened();
    await host.end('SIGKILL');
    const waiting = [driver.append('s', [1, 1]), driver.ask('vote', 's', 2)];
    await expect.poll(() => driver.lines.join('\n')).toContain('waits for the storage host');
    await driver.ok('close', 's');
    for (const answer of await Promise.all(waiting)) expect(answer).toMatch(/^client.closed: /);
    expect(await driver.append('s', [1, 1])).toMatch(/^client.closed: /);
    const { socket } = place;
    const late = await driver.open('late', { socket, member: 'n1', openTimeoutMs: 100 });
    expect(late).toMatch(/^client.timeout: .*host.unreachable/);
  });

  test('another client opens the replica, also while the host is away: fenced for good [CUT-3]', async () => {
    const { place, host, driver } = await opened();
    await driver.append('s', [1, 5]);
    await host.end('SIGKILL');
    const { client } = await started(place);
    const { epoch } = await openReplica(client, 'n1');
    expect(await driver.append('s', [6, 6])).toMatch(/^session.fenced: /);
    expect(await driver.ask('vote', 's', 9)).toMatch(/^session.fenced: /);
    expect(await driver.ask('entry', 's', 1)).toMatch(/^session.fenced: /);
    expect(await driver.ask('failure', 's')).toMatch(/^session.fenced: /);
    expect((await openReplica(client, 'n1')).epoch).toBe(epoch + 1n);
  });

  test('has a disk that fails: a change of the log fails, a vote waits, and the store goes on', async () => {
    const { place, driver } = await opened({ member: 'n2' });
    await driver.append('s', [1, 9]);
    // A directory in the way of the file that is to be written.
    const block = (path: string) => join(place.directory, 'n2', `${path}.tmp`, 'not-empty');
    await mkdir(block('raft_meta/raft_meta'), { recursive: true });
    const vote = driver.ask('vote', 's', 2, '127.0.0.1:8300:0');
    await expect.poll(() => driver.lines.join('\n')).toMatch(/waits for .*: io.failed: /);
    await rm(dirname(block('raft_meta/raft_meta')), { recursive: true });
    expect(await vote).toBe('ok');
    await mkdir(block('log/log_meta'), { recursive: true });
    expect(await driver.ask('truncate-prefix', 's', 4)).toMatch(/^io.failed: /);
    await rm(dirname(block('log/log_meta')), { recursive: true, force: true });
    expect(await driver.append('s', [10, 11])).toBe('ok');
    expect(await driver.ok('truncate-prefix', 's', 4)).toBe('');
    expect(await driver.ok('range', 's')).toBe('4..11');
  });

  test('comes back with an older copy of its storage: the store does not go on', async () => {
    const { place, host, driver } = await opened();
    const stored = ['n1', 'state'].map((name) => join(place.directory, name));
    await driver.append('s', [1, 5]);
    await host.end('SIGTERM');
    for (const path of stored) await cp(path, `${path}-copy`, { recursive: true });
    const later = await started(place);
    expect(await driver.append('s', [6, 9])).toBe('ok');
    await later.end('SIGTERM');
    for (const path of stored) {
      await rm(path, { recursive: true });
      await rename(`${path}-copy`, path);
    }
    await started(place);
    const lost = /^data.corrupt: .*entries up to 9, but its log ends at 5 \(.*remove this member/;
    expect(await driver.append('s', [10, 10])).toMatch(lost);
    expect(await driver.ask('vote', 's', 2)).toMatch(lost);
  });

  test('moves it to another family under load: no call fails, and all of it is there [CUT-4]', async () => {
    const { place, host, driver } = await opened({ recentBytes: 0 });
    const stop = steadily(driver);
    const target = `local://${place.directory}/next`;
    expect((await replica(place, 'mirror', 'kv/n1', target)).answer['stage']).toBe('dual');
    expect((await replica(place, 'prove', 'kv/n1')).code).toBe(0);
    const { primaryLogUri } = (await replica(place, 'cutover', 'kv/n1')).answer;
    expect(primaryLogUri).toBe(`${target}/log`);
    expect((await replica(place, 'finalize', 'kv/n1')).code).toBe(0);
    const last = await stop();
    const found = await readEntries(host.client, 'n1', { first: 1n, last: BigInt(last) });
    expect(found).toEqual(entriesOf(1n, BigInt(last)));
    expect(await driver.ok('entry', 's', last)).toBe(`${last}:1:2:usual`);
  });
});
