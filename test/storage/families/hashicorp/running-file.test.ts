/** Reading a BoltDB without a lock, while its writer reuses pages. */
import { rm } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';

import { expect, test } from 'vitest';

import { readRunning } from '../../../../activities/preflight/running-checks.ts';
import { fail } from '../../../../core/errors.ts';
import { boltdbFamily, walFamily } from '../../../../storage/families/hashicorp/family.ts';
import { boltdbFormat } from '../../../../storage/families/hashicorp/boltdb/store.ts';
import type { FileLayer } from '../../../../storage/files/file-layer.ts';
import { nodeFileLayer } from '../../../../storage/files/node-file-layer.ts';
import { unpack } from './raft-directories.ts';

test.for(['peek', 'compactedBytes'] as const)(
  '%s ignores commits between its reads',
  async (look) => {
    const directory = await unpack('boltdb-nomad-1.11-killed');
    const uris = boltdbFamily.expand(`boltdb://${directory}`);
    const writer = await boltdbFormat.open({
      files: nodeFileLayer,
      directory,
      instance: uris.log,
      mode: 'write',
      gapsUpTo: null,
    });
    const { first = 0n, last = 0n } = writer.range ?? {};
    const how = { maxBytes: 1 << 20, passing: false, statesPayloads: false };
    const tail: Parameters<typeof writer.append>[0][] = [];
    const covered = 97n; // The index of the snapshot.
    for (let index = covered + 1n; index <= last; index += 1n) {
      for await (const batch of writer.read(index, index, how)) tail.push(batch);
    }
    await writer.keep({ first, last: covered });
    const appendTwo = async () => {
      for (const batch of tail.splice(0, 2)) {
        await writer.append(batch);
        await writer.commit();
      }
    };
    let writing = appendTwo();
    await writing;
    const busy: FileLayer = {
      ...nodeFileLayer,
      open: async (path, mode) => {
        const handle = await nodeFileLayer.open(path, mode);
        if (!path.endsWith('raft.db')) return handle;
        const read = handle.read.bind(handle);
        handle.read = async (...args) => {
          await (writing = writing.then(appendTwo));
          return read(...args);
        };
        return handle;
      },
    };
    const [atRest, left] = [
      await boltdbFamily[look]?.(uris, { files: nodeFileLayer }),
      tail.length,
    ];
    expect(await boltdbFamily[look]?.(uris, { files: busy })).toEqual(atRest);
    await writing;
    expect(tail.length).toBeLessThan(left);
    await writer.close();
  },
);

test.for([
  ['boltdb-nomad-1.11-killed', boltdbFamily],
  ['wal-consul-1.16-killed', walFamily],
] as const)(
  'the snapshot of %s stays readable if it is replaced while the log is opened [CUT-11]',
  async ([name, family]) => {
    const directory = await unpack(name);
    const files: FileLayer = {
      ...nodeFileLayer,
      open: async (path, mode) => {
        if (path.endsWith('.db')) await rm(`${directory}/snapshots`, { recursive: true });
        return nodeFileLayer.open(path, mode);
      },
    };
    const uris = family.expand(`${family.name}://${directory}`);
    const instance = await family.open(uris, 'read-only', { files, peeks: true });
    const snapshot = await instance.snapshots.latest();
    const bytes = snapshot && (await buffer(snapshot.read('state.bin')));
    await instance.close();
    expect(bytes).toHaveLength(snapshot?.files[0]?.bytes ?? -1);
  },
);

const damage = (offset: number) =>
  Promise.reject(fail('data.corrupt', { file: 'f', offset, reason: 'bad' }));

test('damage that stays is reported, and damage that moves is a failed read', async () => {
  await expect(readRunning(() => damage(0))).rejects.toMatchObject({ code: 'data.corrupt' });
  let offset = 0;
  expect(await readRunning(() => damage((offset += 1)))).toBeInstanceOf(Error);
});
