import { readdir } from 'node:fs/promises';
import { join } from 'node:path';

import { credentials } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';

import {
  StorageHostClient,
  type Mutation as Message,
} from '../../../host/proto/gen/storage_host.ts';
import { StorageHost } from '../../../host/storage-host.ts';
import { hostConfigSchema } from '../../../schemas/host-config.ts';
import { readConfiguration } from '../../../schemas/parsing/configuration-file.ts';
import type { Mutation } from '../../../storage/contracts.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { holdOpen } from '../support/hold-open.ts';
import { makeHostPlace, type HostPlace, type HostProcess } from '../support/host-process.ts';
import { appendMessage, openReplica, stateOf, WriteStream } from '../support/host-session.ts';
import { Operator, replica, started } from '../support/hosts-of-a-test.ts';

test('a replica whose segments a process without locks writes is refused alone, until that process ends', async () => {
  const place = await makeHostPlace({ n1: 'local', n2: 'local' });
  let host = await started(place);
  const { epoch } = await openReplica(host.client, 'n1');
  const stream = new WriteStream(host.client, 'n1', epoch);
  await stream.until(stream.send(appendMessage(0n, entriesOf(1n, 3n))));
  await host.end('SIGTERM');

  const log = join(place.directory, 'n1', 'log');
  const segment = (await readdir(log)).find((name) => name.startsWith('log_inprogress')) ?? '';
  // As a backup does: whoever only reads disturbs nobody.
  await holdOpen(join(log, segment), 'r');
  const writer = await holdOpen(join(log, segment), 'r+');
  host = await started(place);
  const { answer } = await replica(place, 'show', 'kv/n1');
  expect(answer['refusal']).toContain(`it is held by pid ${writer.pid} (`);
  expect(answer['situation']).toContain('Stop that process');
  expect((await stateOf(host.client, 'n2')).lastIndex).toBe(0n);
  await host.end('SIGTERM');

  await writer.end();
  host = await started(place);
  expect((await stateOf(host.client, 'n1')).lastIndex).toBe(3n);
});

/** What braft does on the same directory: it takes no locks. */
async function writeAsBraft(place: HostPlace, mutation: Mutation): Promise<void> {
  const { writerOf: _, ...withoutLocks } = nodeFileLayer;
  const files = { ...withoutLocks, lock: async () => ({ release: async () => {} }) };
  const families = defaultFamilies();
  const uris = families.expand(`local://${place.directory}/n1`);
  const braft = await families.open(uris, 'read-write', { files });
  await braft.apply(mutation);
  await braft.close();
}

/** A host whose client has written `mutation` and ended. */
async function writtenByHost(place: HostPlace, mutation: Message): Promise<HostProcess> {
  const host = await started(place);
  const { epoch } = await openReplica(host.client, 'n1');
  const stream = new WriteStream(host.client, 'n1', epoch);
  await stream.until(stream.send(mutation));
  await stream.end();
  return host;
}

test('what such a process has written while the host had the replica open counts for the next client [I1]', async () => {
  const place = await makeHostPlace({ n1: 'local' });
  const { client, lines } = await writtenByHost(place, appendMessage(0n, entriesOf(1n, 3n)));
  await writeAsBraft(place, {
    truncate: { lastKept: 2n },
    meta: { term: 4n },
    entries: { after: 2n, batches: [batchOf(entriesOf(3n, 9n, 4n))] },
  });

  const { state } = await openReplica(client, 'n1');
  expect([state?.lastIndex, state?.lastTerm, state?.metadata?.term]).toEqual([9n, 4n, 4n]);
  expect(lines.join()).toContain('another process has written its storage');
  const again = await openReplica(client, 'n1');
  expect(again.state?.lastIndex).toBe(9n);
  expect(lines.join().split('another process').length).toBe(2);
});

test('so does another entry at the same index, in a term that the host knew [I1]', async () => {
  const place = await makeHostPlace({ n1: 'local' });
  const metadata = { term: 4n, setAuxiliary: new Map(), removeAuxiliary: [] };
  const written = { ...appendMessage(0n, entriesOf(1n, 3n)), metadata };
  const { client, lines } = await writtenByHost(place, written);
  await writeAsBraft(place, {
    truncate: { lastKept: 2n },
    entries: { after: 2n, batches: [batchOf(entriesOf(3n, 3n, 4n))] },
  });
  const { state } = await openReplica(client, 'n1');
  expect([state?.lastIndex, state?.lastTerm]).toEqual([3n, 4n]);
  expect(lines.join()).toContain('another process has written its storage');
});

/** The replica is on SQLite then, and braft's own directory is its mirror. */
async function cutOver(place: HostPlace): Promise<Operator> {
  const operator = new Operator(place);
  await operator.mirror(`sqlite://${place.directory}/moved`);
  await operator.prove();
  await operator.cutOver();
  return operator;
}

test('so does what it has written after a cutover, when its directory is the mirror [I19]', async () => {
  const place = await makeHostPlace({ n1: 'local' });
  const { client } = await writtenByHost(place, appendMessage(0n, entriesOf(1n, 3n)));
  const operator = await cutOver(place);
  await writeAsBraft(place, {
    meta: { term: 4n },
    entries: { after: 3n, batches: [batchOf(entriesOf(4n, 9n, 4n))] },
  });
  const { state } = await openReplica(client, 'n1');
  expect([state?.lastIndex, state?.lastTerm, state?.metadata?.term]).toEqual([9n, 4n, 4n]);
  await operator.prove();
});

test('until the host can forget what it has acknowledged before, the next client is refused [I19]', async () => {
  const place = await makeHostPlace({ n1: 'local' });
  const disk = { fails: false };
  const removeFile = async (path: string) => {
    if (disk.fails && path.endsWith('/watermark')) throw new Error('EIO: i/o error, unlink');
    await nodeFileLayer.removeFile(path);
  };
  const host = await StorageHost.start({
    config: await readConfiguration(place.config, hostConfigSchema),
    files: { ...nodeFileLayer, removeFile },
    families: defaultFamilies(),
    log: () => {},
  });
  onTestFinished(async () => void (await host.stop()));
  const client = new StorageHostClient(`unix:${place.socket}`, credentials.createInsecure());
  onTestFinished(() => client.close());
  const { epoch } = await openReplica(client, 'n1');
  const stream = new WriteStream(client, 'n1', epoch);
  await stream.until(stream.send(appendMessage(0n, entriesOf(1n, 3n))));
  await stream.end();
  // The watermark follows the appends by a timer. Before that there is nothing to forget.
  const names = () => readdir(join(place.directory, 'state/replicas/kv/n1'));
  await expect.poll(names).toContain('watermark');
  await cutOver(place);
  await writeAsBraft(place, {
    meta: { term: 4n },
    entries: { after: 3n, batches: [batchOf(entriesOf(4n, 9n, 4n))] },
  });

  disk.fails = true;
  await expect(openReplica(client, 'n1')).rejects.toThrow('EIO');
  await expect(openReplica(client, 'n1')).rejects.toThrow('EIO');
  disk.fails = false;
  const { state } = await openReplica(client, 'n1');
  expect([state?.lastIndex, state?.lastTerm]).toEqual([9n, 4n]);
});
