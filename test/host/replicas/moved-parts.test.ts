import { cp, readdir, rename, truncate, writeFile } from 'node:fs/promises';

import { describe, expect, test } from 'vitest';

import type { KeepResponse, RegisterResponse } from '../../../host/proto/gen/storage_host.ts';
import type { InstanceUris } from '../../../storage/contracts.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { created } from '../../../storage/testing/acknowledged-steps.ts';
import { appendOf, snapshotOf, voteA } from '../../../storage/testing/conformance-env.ts';
import { applyToInstance, type ModelMutation } from '../../../storage/testing/state-model.ts';
import { makeHostPlace } from '../support/host-process.ts';
import { called, openReplica, replica } from '../support/host-session.ts';
import { Operator, started } from '../support/hosts-of-a-test.ts';
import { families } from '../support/own-storage-process.ts';

/** Files of braft in term 2, whose log needs its snapshot, and a new storage host. */
async function existingNode() {
  const place = await makeHostPlace({}, (directory) => ({ roots: [`${directory}/data`] }));
  const host = await started(place);
  const at = (name: string) => `${place.directory}/data/${name}`;
  const uri = (name: string) => `local://${at(name)}`;
  const uris = families.expand(uri('n1'));
  const instance = await created({ family: families.familyOf(uris), uris, context: { files } }, [
    appendOf(0n, 8),
    { ...appendOf(8n, 1, 2n), meta: { term: 2n } },
    { snapshot: snapshotOf(5n, 'first'), truncate: { firstKept: 4n } },
  ]);
  await instance.close();
  const request = (changed: Partial<InstanceUris>) => {
    const given = { groupId: '', ...uris, ...changed };
    return { replica: replica('n1'), uri: '', uris: given, create: true, client: 'test' };
  };
  /** @returns the URIs that the process is to open, or why the storage host serves it */
  const start = async (changed: Partial<InstanceUris> = {}) => {
    const events = host.client.keep({ registration: request(changed), schemes: ['local'] });
    const { event } = await new Promise<KeepResponse>((resolve, reject) => {
      events.on('error', reject).on('data', resolve);
    });
    events.cancel();
    return event?.value;
  };
  const register = (changed: Partial<InstanceUris> = {}) =>
    called<RegisterResponse>((answer) => host.client.register(request(changed), answer));
  const write = async (mutation: ModelMutation) => {
    const open = await families.open(uris, 'read-write', { files });
    try {
      await applyToInstance(open, mutation);
    } finally {
      await open.close();
    }
  };
  const copy = (name: string) => cp(at('n1'), at(name), { recursive: true });
  const partsIn = (name: string) => ({
    meta: uri(`${name}/raft_meta`),
    snapshot: uri(`${name}/snapshot`),
  });
  return { place, host, at, uri, uris, start, register, write, copy, partsIn };
}

describe('a changed meta or snapshot URI [CUT-14]', () => {
  test('is followed only if it holds the current state', async () => {
    const { at, uri, start, write, copy, partsIn } = await existingNode();
    await start();
    await copy('stale');
    await write({ meta: { votedFor: voteA }, snapshot: snapshotOf(7n, 'second') });
    await copy('partial');
    const [latest] = await readdir(at('partial/snapshot'));
    await truncate(at(`partial/snapshot/${latest}/data`), 1);
    for (const [changed, message] of [
      [{ meta: uri('typo') }, /meta URI is \S+typo instead of \S+n1\/raft_meta/],
      [{ meta: uri('stale/raft_meta') }, /its vote in term 2/],
      [{ snapshot: uri('stale/snapshot') }, /snapshot URI is .* lacks the snapshot at index 7/],
      [{ snapshot: uri('partial/snapshot') }, /files of its snapshot/],
      [{ snapshot: '' }, /snapshot URI is none/],
    ] as const) {
      await expect(start(changed)).rejects.toThrow(message);
    }
    await copy('copied');
    expect(await start(partsIn('copied'))).toMatchObject(partsIn('copied'));

    await rename(at('copied'), at('moved'));
    const moved = partsIn('moved');
    await expect(start({ ...moved, meta: uri('typo') })).rejects.toThrow('missing or empty');
    await expect(start({ ...moved, snapshot: uri('typo') })).rejects.toThrow('1..3 are missing');
    expect(await start(moved)).toMatchObject(moved);

    await rename(at('n1/log'), at('log'));
    await expect(start({ log: uri('log'), ...partsIn('stale') })).rejects.toThrow('new meta URI');
    expect(await start({ log: uri('log'), ...moved })).toMatchObject({ log: uri('log') });

    const merged = { ...moved, log: uri('wal'), meta: uri('wal.raft_meta') };
    await rename(at('log'), at('wal'));
    await expect(start(merged)).rejects.toThrow(
      `move ${at('moved/raft_meta')} to ${at('wal.raft_meta')}`,
    );
    await rename(at('moved/raft_meta'), at('wal.raft_meta'));
    expect(await start(merged)).toMatchObject(merged);
  });

  test('corrects a typo of the first start', async () => {
    const { uris, start, partsIn } = await existingNode();
    await start(partsIn('typo'));
    expect(await start()).toMatchObject(uris);
  });

  test('needs a release once the storage host has served the replica', async () => {
    const { place, uri, uris, register, copy, partsIn } = await existingNode();
    await expect(register({ snapshot: uri('typo') })).rejects.toThrow('1..3 are missing');
    expect(await register()).toMatchObject({ uris });
    await expect(register(partsIn('new'))).rejects.toThrow('the storage host owned it');
    await new Operator(place).release();
    await copy('new');
    expect(await register(partsIn('new'))).toMatchObject({ uris: partsIn('new') });
  });

  test('does not stop a node that an earlier release registered', async () => {
    const { place, host, uris, start, partsIn } = await existingNode();
    await start();
    const earlier = JSON.stringify({ format: 'quorumshift-registration/1', uris });
    await writeFile(`${place.directory}/state/replicas/kv/n1/registration.json`, earlier);
    expect(await start(partsIn('empty'))).toMatchObject(uris);
    await expect.poll(() => host.lines.join()).toMatch(/recorded paths, although its meta URI/);
  });
});

test('a node whose rocksdb was released is served again, even without its first disk [CUT-14]', async () => {
  const { place, host, at, start } = await existingNode();
  const operator = new Operator(place);
  await start();
  await operator.mirror(`rocksdb://${at('rocks')}`);
  await operator.prove();
  await operator.cutOver();
  await operator.finalize();
  await operator.release();
  expect(await start()).toContain('it is on rocksdb');
  await operator.release();
  await rename(at('n1'), at('unmounted'));
  expect(await start()).toContain('it is on rocksdb');
  expect((await openReplica(host.client, 'n1')).state?.lastIndex).toBe(9n);
});
