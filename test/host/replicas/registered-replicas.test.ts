import { mkdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';

import { credentials } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';

import {
  StorageHostClient,
  type DescribeResponse,
  type RegisterResponse,
} from '../../../host/proto/gen/storage_host.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { makeHostPlace, type HostPlace } from '../support/host-process.ts';
import {
  appendMessage,
  called,
  codeOf,
  openReplica,
  replica,
  stateOf,
  WriteStream,
} from '../support/host-session.ts';
import { replica as operator, started } from '../support/hosts-of-a-test.ts';

const makePlace = () => makeHostPlace({}, (directory) => ({ roots: [`${directory}/data`] }));

function register(client: StorageHostClient, uri: string, create = true) {
  const request = { replica: replica('n1'), uri, uris: undefined, create, client: 'test' };
  return called<RegisterResponse>((answer) => client.register(request, answer));
}

async function servedBy(client: StorageHostClient): Promise<string[]> {
  const { replicas } = await called<DescribeResponse>((answer) => client.describe({}, answer));
  return replicas.map(({ member }) => member);
}

function deleted(client: StorageHostClient, member: string) {
  const request = { replica: replica(member), client: 'test', reason: 'its group was removed' };
  return called<object>((answer) => client.delete(request, answer)).catch(codeOf);
}

async function append(client: StorageHostClient, last: bigint): Promise<WriteStream> {
  const { epoch, state } = await openReplica(client, 'n1');
  const stream = new WriteStream(client, 'n1', epoch);
  const after = state?.lastIndex ?? 0n;
  await stream.until(stream.send(appendMessage(after, entriesOf(after + 1n, last))));
  return stream;
}

const isThere = (path: string) => stat(path).then(...([() => true, () => false] as const));

describe('a replica that its process registers', () => {
  test.each(['local', 'sqlite'])(
    '%s: is served at once, after a restart, and not any more once it is deleted',
    async (scheme) => {
      const place = await makePlace();
      const uri = `${scheme}://${place.directory}/data/n1`;
      let host = await started(place);
      expect(await servedBy(host.client)).toEqual([]);
      const { uris } = await register(host.client, uri);
      expect(uris?.log).toContain(`${place.directory}/data/n1`);
      const stream = await append(host.client, 5n);
      await stream.end();
      await host.end('SIGKILL');

      host = await started(place);
      expect(await servedBy(host.client)).toEqual(['n1']);
      expect(await register(host.client, uri)).toEqual({ uris });
      expect((await stateOf(host.client, 'n1')).lastIndex).toBe(5n);
      expect(await deleted(host.client, 'n1')).toEqual({});
      expect(await deleted(host.client, 'n1')).toBe('session.unknown-replica');
      expect(await isThere(uris?.log.replace(/^[a-z]+:\/\//, '') ?? '')).toBe(false);
      expect(await journal(place)).toContain('"reason":"its group was removed"');
      expect(await servedBy(host.client)).toEqual([]);
      await register(host.client, uri);
      const { epoch, state } = await openReplica(host.client, 'n1');
      // No session of the deleted one may write to the new one [CUT-3].
      expect([epoch, state?.lastIndex]).toEqual([2n, 0n]);
    },
  );

  test('comes with many others, as those of one process do: each is served', async () => {
    const place = await makePlace();
    const { client } = await started(place);
    const members = Array.from({ length: 60 }, (_, i) => `g${i}`);
    const registered = members.map((member) => {
      const uri = `local://${place.directory}/data/${member}`;
      const request = { replica: replica(member), uri, uris: undefined, create: true, client: 't' };
      return called<RegisterResponse>((answer) => client.register(request, answer));
    });
    await Promise.all(registered);
    expect((await servedBy(client)).toSorted()).toEqual(members.toSorted());
  });

  test('may lie below the configured roots only, and leaves nothing when it cannot be served', async () => {
    const place = await makePlace();
    const { client } = await started(place);
    await mkdir(join(place.directory, 'data'));
    const outside = `local://${place.directory}/data/../n1`;
    expect(await register(client, outside).catch(codeOf)).toBe('path.not-allowed');
    const uri = `local://${place.directory}/data/n1`;
    expect(await register(client, uri, false).catch(codeOf)).toBe('instance.missing');
    expect(await servedBy(client)).toEqual([]);
    await register(client, uri);
    expect(await servedBy(client)).toEqual(['n1']);
  });
});

describe('deletion of a replica', () => {
  test('waits for the end of its session', async () => {
    const place = await makePlace();
    const { client } = await started(place);
    await register(client, `local://${place.directory}/data/n1`);
    const { epoch } = await openReplica(client, 'n1');
    expect(await deleted(client, 'n1')).toBe('replica.in-use');
    const close = () =>
      called<object>((answer) => client.closeSession({ replica: replica('n1'), epoch }, answer));
    await close();
    await expect(close().catch(codeOf)).resolves.toBe('session.fenced');
    const stream = await append(client, 3n);
    expect(await deleted(client, 'n1')).toBe('replica.in-use');
    await stream.end();
    const { code } = await operator(place, 'delete', 'kv/n1', '--reason', 'test', '--yes');
    expect([code, await servedBy(client)]).toEqual([0, []]);
  });

  test('does not wait for a client that was killed, and had no stream', async () => {
    const place = await makePlace();
    const { client, socket } = await started(place);
    await register(client, `local://${place.directory}/data/n1`);
    // A connection of its own, as another process has.
    const own = { 'grpc.use_local_subchannel_pool': 1 };
    const other = new StorageHostClient(`unix:${socket}`, credentials.createInsecure(), own);
    const { epoch } = await openReplica(other, 'n1');
    const mutation = appendMessage(0n, entriesOf(1n, 3n));
    const request = { replica: replica('n1'), epoch, sequence: 1n, mutation };
    await called<object>((answer) => other.writeOne(request, answer));
    expect(await deleted(client, 'n1')).toBe('replica.in-use');
    other.close();
    await expect.poll(() => deleted(client, 'n1')).toEqual({});
  });

  test('is refused while it has a mirror', async () => {
    const place = await makeHostPlace({ n1: 'local' });
    const { client } = await started(place);
    await operator(place, 'mirror', 'kv/n1', `sqlite://${place.directory}/mirror`);
    expect(await deleted(client, 'n1')).toBe('replica.in-use');
    await operator(place, 'drop', 'kv/n1');
    expect(await deleted(client, 'n1')).toEqual({});
  });
});

function journal({ directory }: HostPlace): Promise<string> {
  return readFile(join(directory, 'state/replicas/kv/n1/journal.jsonl'), 'utf8');
}
