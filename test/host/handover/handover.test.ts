import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { credentials } from '@grpc/grpc-js';
import { describe, expect, onTestFinished, test } from 'vitest';

import { hasCode } from '../../../core/errors.ts';
import { StorageHostClient } from '../../../host/proto/gen/storage_host.ts';
import { StorageHost } from '../../../host/storage-host.ts';
import { hostConfigSchema } from '../../../schemas/host-config.ts';
import { readConfiguration } from '../../../schemas/parsing/configuration-file.ts';
import { endMark } from '../../../storage/families/local/log/reserved-space.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { holdOpen } from '../support/hold-open.ts';
import { makeHostPlace, type HostPlace } from '../support/host-process.ts';
import {
  appendMessage,
  codeOf,
  openReplica,
  stateOf,
  WriteStream,
} from '../support/host-session.ts';
import { Operator, started } from '../support/hosts-of-a-test.ts';
import { families, OwnStorageProcess } from '../support/own-storage-process.ts';

const makePlace = () => makeHostPlace({}, (directory) => ({ roots: [`${directory}/data`] }));
const mirror = (place: HostPlace) =>
  new Operator(place).mirror(`sqlite://${place.directory}/data/mirror`);

describe('a process that opens its storage itself', () => {
  test('gives it to the host for a migration, and has it back when it starts next', async () => {
    const place = await makePlace();
    const { client } = await started(place);
    const raft = OwnStorageProcess.in(place, client);
    expect(await raft.start()).toBeNull();
    await raft.append(5n);
    expect(await openReplica(client, 'n1').catch(codeOf)).toBe('replica.with-process');

    const mirrored = mirror(place);
    await raft.nextAsked();
    const { refusal, withProcess } = await new Operator(place).ask((admin) => admin.show('kv/n1'));
    expect(withProcess).toBe(true);
    expect(refusal).toContain('the handover was requested at');
    await raft.close();
    const { epoch, state } = await raft.take();
    expect(state?.lastIndex).toBe(5n);
    const stream = new WriteStream(client, 'n1', epoch);
    await stream.until(stream.send(appendMessage(5n, entriesOf(6n, 8n))));
    await mirrored;
    // A program that knows nothing of the host.
    const uris = families.expand(`local://${place.directory}/data/n1`);
    const plain = await families
      .open(uris, 'read-write', { files })
      .catch((error: unknown) => error);
    expect(hasCode(plain, 'instance.fenced')).toBe(true);
    await stream.end();
    await raft.end();

    const next = OwnStorageProcess.in(place, client);
    expect(await next.start()).toContain('it has a mirror at');
    expect((await stateOf(client, 'n1')).lastIndex).toBe(8n);
    await new Operator(place).drop();
    expect(await next.start()).toBeNull();
    expect(next.lastIndex).toBe(8n);
    await next.end();
  });

  test('goes through the host for good once it was moved to what it cannot open', async () => {
    const place = await makePlace();
    const { client } = await started(place);
    const raft = OwnStorageProcess.in(place, client);
    await raft.start();
    await raft.append(3n);
    await raft.end();
    await mirror(place);
    const operator = new Operator(place);
    await operator.prove();
    await operator.cutOver();
    const retired = await operator.finalize();
    const log = `${place.directory}/data/n1/log`;
    expect(retired[0]).toMatch(new RegExp(`^${log}.quorumshift-retired-`));
    // The fence at its old place names where it lies now.
    expect(await readFile(log, 'utf8')).toContain(`the data is in ${retired[0]}`);
    expect(await raft.start()).toBe('it is on sqlite, which its process cannot open');
    expect((await stateOf(client, 'n1')).lastIndex).toBe(3n);
    await raft.end();
  });

  test('that opens it just as the storage host takes it is waited for', async () => {
    const place = await makePlace();
    const first = await started(place);
    const raft = OwnStorageProcess.in(place, first.client);
    await raft.start();
    await raft.end();
    await first.end('SIGTERM');
    let beforeLocks: (() => Promise<unknown>)[] = [];
    const lock: FileLayer['lock'] = async (path, kind) => {
      if (path.endsWith('/kv/n1/lock')) await beforeLocks.shift()?.();
      return files.lock(path, kind);
    };
    const config = await readConfiguration(place.config, hostConfigSchema);
    const host = await StorageHost.start({
      config,
      files: { ...files, lock },
      families,
      log: () => {},
    });
    onTestFinished(async () => void (await host.stop()));
    // The storage host finds the lock free, fails to take it, finds it held, and looks again.
    beforeLocks = [
      async () => {},
      () => raft.startAlone(),
      () => raft.append(3n),
      () => raft.close(),
    ];
    await mirror(place);
    const client = new StorageHostClient(`unix:${place.socket}`, credentials.createInsecure());
    onTestFinished(() => client.close());
    expect((await stateOf(client, 'n1')).lastIndex).toBe(3n);
  });

  test('that is not there, or goes before it gives it, does not keep a migration waiting', async () => {
    const place = await makePlace();
    const { client } = await started(place);
    const raft = OwnStorageProcess.in(place, client);
    await raft.start();
    await raft.append(3n);
    const mirrored = mirror(place);
    await raft.nextAsked();
    await raft.end();
    await mirrored;
    expect((await stateOf(client, 'n1')).lastIndex).toBe(3n);
  });

  test('is asked for it also after a second one has come and gone', async () => {
    const place = await makePlace();
    const { client } = await started(place);
    const raft = OwnStorageProcess.in(place, client);
    await raft.start();
    const second = OwnStorageProcess.in(place, client);
    await expect(second.start()).rejects.toThrow('the replica is locked by');
    await second.end();
    const mirrored = mirror(place);
    await raft.nextAsked();
    await raft.close();
    await raft.take();
    await mirrored;
    await raft.end();
  });

  test('has it as before when the host cannot take it; the host that is killed after that serves it again', async () => {
    const place = await makePlace();
    let host = await started(place);
    const raft = OwnStorageProcess.in(place, host.client);
    await raft.start();
    await raft.append(3n);
    // It has not closed it.
    expect(await raft.take().catch(codeOf)).toBe('instance.locked');
    await raft.append(4n);
    await raft.close();
    await raft.take();
    await host.end('SIGKILL');
    host = await started(place);
    const { state } = await openReplica(host.client, 'n1', { opener: 'p', resumes: 1n });
    expect(state?.lastIndex).toBe(4n);
  });

  test('is replaced by a plain one: release gives the storage back for good', async () => {
    const place = await makePlace();
    const { client } = await started(place);
    const raft = OwnStorageProcess.in(place, client);
    await raft.start();
    await raft.append(3n);
    await raft.close();
    const { epoch } = await raft.take();
    const released = () => new Operator(place).ask((admin, n1) => admin.release(n1));
    await expect(released()).rejects.toMatchObject({ code: 'replica.in-use' });
    const stream = new WriteStream(client, 'n1', epoch);
    await stream.until(stream.send(appendMessage(3n, entriesOf(4n, 4n))));
    await stream.end();
    await raft.end();
    const uris = await released();
    expect(uris).toMatchObject(families.expand(`local://${place.directory}/data/n1`));
    const instance = await families.open(
      families.expand(`local://${place.directory}/data/n1`),
      'read-write',
      { files },
    );
    expect(instance.state().lastIndex).toBe(4n);
    await instance.close();
    expect(await new Operator(place).ask((admin) => admin.list())).toEqual([]);
    await expect(new Operator(place).ask((admin) => admin.show('kv/n1'))).rejects.toThrow(
      'serves none',
    );

    // It runs, and takes no locks: no fence is put up under it.
    await raft.start();
    await raft.end();
    const log = join(place.directory, 'data/n1/log');
    const plain = await holdOpen(join(log, 'log_inprogress_00000000000000000001'), 'r+');
    await expect(mirror(place)).rejects.toThrow(`held by pid ${plain.pid} (`);
    expect((await stat(log)).isDirectory()).toBe(true);
    await plain.end();
  });

  test('is replaced by a plain one after the host was killed within a write: release cuts off what that has left', async () => {
    const place = await makePlace();
    const host = await started(place);
    const raft = OwnStorageProcess.in(place, host.client);
    await raft.start();
    await raft.append(3n);
    await raft.close();
    const { epoch } = await raft.take();
    const stream = new WriteStream(host.client, 'n1', epoch);
    // So many small ones that the file has space beyond them.
    for (let after = 3n; after < 40n; after += 1n) {
      await stream.until(stream.send(appendMessage(after, entriesOf(after + 1n, after + 1n))));
    }
    await host.end('SIGKILL');
    await raft.end();
    const log = join(place.directory, 'data/n1/log.quorumshift-host');
    const segment = join(log, 'log_inprogress_00000000000000000001');
    const bytes = await readFile(segment);
    // The first page of a write that had two.
    const end = bytes.indexOf(endMark);
    bytes.fill(0, end, end + endMark.length);
    bytes.copy(bytes, end, 0, 30);
    await writeFile(segment, bytes);
    // This host refuses the replica, and has not opened its log.
    await writeFile(join(place.directory, 'state/replicas/kv/n1/epoch'), 'none');
    await started(place);
    await new Operator(place).ask((admin, n1) => admin.release(n1));
    const uris = families.expand(`local://${place.directory}/data/n1`);
    const instance = await families.open(uris, 'read-only', { files });
    expect(instance.state().lastIndex).toBe(40n);
    await instance.close();
  });
});
