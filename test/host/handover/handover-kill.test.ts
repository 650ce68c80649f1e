import { describe, expect, test } from 'vitest';

import { makeHostPlace, type HostPlace } from '../support/host-process.ts';
import { openReplica } from '../support/host-session.ts';
import { started } from '../support/hosts-of-a-test.ts';
import { mortalHost } from '../support/killable-host.ts';
import { OwnStorageProcess } from '../support/own-storage-process.ts';

const makePlace = () => makeHostPlace({}, (directory) => ({ roots: [`${directory}/data`] }));

/** The process had the replica before, with three entries, under a host that has ended. */
async function withProcess(): Promise<HostPlace> {
  const place = await makePlace();
  const host = await started(place);
  const raft = OwnStorageProcess.in(place, host.client);
  await raft.start();
  await raft.append(3n);
  await raft.end();
  await host.end('SIGTERM');
  return place;
}

describe('a host that is killed with -9 while a replica changes hands', () => {
  test('before it says that it has it: the process has it, without any host', async () => {
    const place = await withProcess();
    const host = await mortalHost(place, 'holder');
    const raft = OwnStorageProcess.in(place, host.client);
    await raft.start();
    await raft.close();
    const taken = raft.take().catch(() => 'nobody answers');
    await host.killed;
    expect(await taken).toBe('nobody answers');
    expect(await raft.startAlone()).toBe('process');
    await raft.append(4n);
    expect(raft.lastIndex).toBe(4n);
    await raft.end();
  });

  test('after that: the process waits, and the next host serves it', async () => {
    const place = await withProcess();
    const host = await mortalHost(place, 'epoch');
    const raft = OwnStorageProcess.in(place, host.client);
    await raft.start();
    await raft.close();
    const taken = raft.take().catch(() => 'nobody answers');
    await host.killed;
    expect(await taken).toBe('nobody answers');
    expect(await raft.startAlone()).toBe('host');
    const { client } = await started(place);
    expect((await openReplica(client, 'n1')).state?.lastIndex).toBe(3n);
    await raft.end();
  });

  test('as it gives it back: the next host has it, and gives it', async () => {
    const place = await withProcess();
    const first = await started(place);
    const before = OwnStorageProcess.in(place, first.client);
    await before.start();
    await before.close();
    await before.take();
    await before.end();
    await first.end('SIGTERM');
    const host = await mortalHost(place, 'holder');
    const raft = OwnStorageProcess.in(place, host.client);
    const kept = raft.start().catch(() => 'nobody answers');
    await host.killed;
    expect(await kept).toBe('nobody answers');
    expect(await raft.startAlone()).toBe('host');
    const { client } = await started(place);
    const next = OwnStorageProcess.in(place, client);
    expect(await next.start()).toBeNull();
    expect(next.lastIndex).toBe(3n);
    await next.end();
  });
});
