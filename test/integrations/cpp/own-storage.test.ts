import { rename, rm, stat, writeFile } from 'node:fs/promises';

import { beforeAll, describe, expect, test } from 'vitest';

import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { makeHostPlace, type HostPlace } from '../../host/support/host-process.ts';
import { readEntries } from '../../host/support/host-session.ts';
import { Operator, started } from '../../host/support/hosts-of-a-test.ts';
import { mortalHost } from '../../host/support/killable-host.ts';
import { missing } from '../../setup/toolchain.ts';
import { buildMs, cppPrograms } from './cpp-programs.ts';
import { repeatedly } from './repeatedly.ts';
import { StoreDriver } from './store-driver.ts';

const makePlace = () => makeHostPlace({}, (directory) => ({ roots: [`${directory}/data`] }));
const mirror = (place: HostPlace) =>
  new Operator(place).mirror(`rocksdb://${place.directory}/data/mirror`);

/** Starts a process that opens the node's storage itself if it owns that storage. */
async function node({ directory, socket }: HostPlace, data = 'n1', others: string[] = []) {
  const driver = await StoreDriver.start();
  const words = [
    'open-node',
    'n',
    socket,
    'kv/n1',
    `local://${directory}/data/${data}`,
    `${directory}/n1`,
    ...others.map((name) => `local://${directory}/data/${name}`),
  ];
  const open = () => driver.ok(...words);
  const tryOpen = () => driver.ask(...words);
  const append = (index: number) => driver.ok('append-to-node', 'n', index);
  return { driver, open, tryOpen, append, state: () => driver.ok('node', 'n') };
}

describe.skipIf(missing('cpp'))('a C++ process that opens its storage itself', () => {
  beforeAll(() => cppPrograms(), buildMs);

  test('gives it to the host for a migration while it appends, and has it back when it starts next: every entry is there [CUT-1]', async () => {
    const place = await makePlace();
    const { client } = await started(place);
    const first = await node(place);
    expect(await first.open()).toBe('process 0');
    const stop = repeatedly((last) => first.append(last + 1));
    await mirror(place);
    const last = await stop();
    expect(await first.state()).toBe(`host ${last}`);
    const found = await readEntries(client, 'n1', { first: 1n, last: BigInt(last) });
    expect(found).toEqual(entriesOf(1n, BigInt(last)));
    await new Operator(place).drop();
    await first.driver.end();
    const next = await node(place);
    expect(await next.open()).toBe(`process ${last}`);
  });

  test('says why it cannot give it yet, and gives it by itself once it can', async () => {
    const place = await makePlace();
    await started(place);
    const { open, append, state } = await node(place);
    await open();
    await append(1);
    const busy = `${place.directory}/n1.busy`;
    await writeFile(busy, '');
    const mirrored = mirror(place);
    const shown = () =>
      new Operator(place).ask(async (admin) => (await admin.show('kv/n1')).refusal);
    await expect.poll(shown).toContain('retries automatically: its disk is full');
    await append(2);
    await rm(busy);
    await mirrored;
    expect(await state()).toBe('host 2');
  });

  test('keeps a second one of the same replica waiting, whoever has the storage, until it is killed', async () => {
    const place = await makePlace();
    const host = await started(place);
    const first = await node(place);
    await first.open();
    await first.append(1);
    await mirror(place);
    expect(await first.state()).toBe('host 1');
    const second = await node(place);
    const opened = second.open();
    const refusal = /pid \d+ \(store-driver\) has locked .*Stop one of the two/;
    await expect.poll(() => second.driver.lines.join('\n')).toMatch(refusal);
    // The host would give the storage back to a process that starts.
    await new Operator(place).drop();
    await first.append(2);
    await host.end('SIGKILL');
    await started(place);
    await first.append(3);
    await first.driver.kill();
    expect(await opened).toBe('process 3');
  });

  test('is replaced at once after it was killed together with its host', async () => {
    const place = await makePlace();
    const host = await started(place);
    const first = await node(place);
    await first.open();
    await mirror(place);
    await first.append(1);
    await Promise.all([first.driver.kill(), host.end('SIGKILL')]);
    await started(place);
    const second = await node(place);
    expect(await second.open()).toBe('host 1');
    expect(second.driver.lines.join('\n')).not.toContain('waits');
  });

  test('starts without a host when it had the storage, and waits for one that has it', async () => {
    const place = await makePlace();
    const host = await started(place);
    const first = await node(place);
    await first.open();
    await first.append(1);
    await first.driver.end();
    await host.end('SIGKILL');
    const second = await node(place);
    expect(await second.open()).toBe('process 1');
    await started(place);
    await mirror(place);
    await second.append(2);
    expect(await second.state()).toBe('host 2');
  });

  test('waits for the host if its snapshot URI has changed, or its rocksdb was released [CUT-14]', async () => {
    const place = await makePlace();
    const operator = new Operator(place);
    let host = await started(place);
    const first = await node(place, 'n1/log', ['n1/raft_meta', 'n1/snapshot']);
    await first.open();
    await first.append(1);
    await first.driver.end();
    const startWithoutHost = async (reason: RegExp) => {
      await host.end('SIGKILL');
      const { driver, open } = await node(place, 'n1/log', ['n1/raft_meta', 'new']);
      const opened = open();
      await expect.poll(() => driver.lines.join()).toMatch(reason);
      host = await started(place);
      try {
        return await opened;
      } finally {
        await driver.end();
      }
    };
    expect(await startWithoutHost(/its snapshot is registered at \S+new now/)).toBe('process 1');
    await mirror(place);
    await operator.prove();
    await operator.cutOver();
    await operator.finalize();
    await operator.release();
    expect(await startWithoutHost(/Only the storage host can open rocksdb:/)).toBe('host 1');
  });

  test('does not start empty after its directory was moved, with or without a host [CUT-14]', async () => {
    const place = await makePlace();
    const data = `${place.directory}/data`;
    let host = await started(place);
    const first = await node(place);
    await first.open();
    await first.append(1);
    await first.driver.end();
    await host.end('SIGKILL');

    const reused = await node(place, 'other');
    void reused.tryOpen();
    await expect
      .poll(() => reused.driver.lines.join())
      .toMatch(/at \S+other now, and was at \S+n1/);
    await reused.driver.kill();

    await rename(`${data}/n1`, `${data}/moved`);
    const unchanged = await node(place);
    const refused = unchanged.tryOpen();
    await expect.poll(() => unchanged.driver.lines.join()).toContain('n1/log is missing or empty');
    host = await started(place);
    expect(await refused).toMatch(/^replica.storage-lost: /);
    await unchanged.driver.end();

    expect(await (await node(place, 'moved')).open()).toBe('process 1');
    await expect(stat(`${data}/n1`)).rejects.toThrow('ENOENT');
  });

  test.each([
    ['before', 'holder', 'process'],
    ['after', 'epoch', 'host'],
  ])(
    'has a host that is killed just %s it has the replica: no append fails or is lost [I1]',
    async (_, file, holder) => {
      const place = await makePlace();
      const { open, append, state } = await node(place);
      const first = await started(place);
      await open();
      await first.end('SIGTERM');
      const host = await mortalHost(place, file);
      const stop = repeatedly((last) => append(last + 1));
      const mirrored = mirror(place).catch(() => 'the host is gone');
      await host.killed;
      expect(await mirrored).toBe('the host is gone');
      const { client } = await started(place);
      await expect.poll(state).toMatch(`${holder} `);
      await mirror(place);
      const last = BigInt(await stop());
      const found = await readEntries(client, 'n1', { first: 1n, last });
      expect(found).toEqual(entriesOf(1n, last));
    },
  );
});
