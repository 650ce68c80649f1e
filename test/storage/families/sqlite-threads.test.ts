/** A thread serves one SQLite database after the other: nothing of the one before may be left. */
import { readdirSync, readlinkSync } from 'node:fs';
import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';

import type { OpenMode } from '../../../storage/contracts.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { dumpState } from '../../../storage/testing/state-dump.ts';

const families = defaultFamilies();
let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'quorumshift-sqlite-threads-'));
});

afterEach(() => rm(directory, { recursive: true, force: true }));

const urisOf = (name: string) => families.expand(`sqlite://${join(directory, name)}`);
const open = (name: string, mode: OpenMode) => families.open(urisOf(name), mode, { files });

function openFiles(): string[] {
  const pathOf = (name: string) => {
    try {
      return readlinkSync(`/proc/self/fd/${name}`);
    } catch {
      // That of the listing itself.
      return '';
    }
  };
  const paths = readdirSync('/proc/self/fd').map(pathOf);
  return paths.filter((path) => path.startsWith(directory));
}

async function write(name: string, lastIndex: bigint) {
  const instance = await open(name, 'create');
  await instance.apply({ entries: { after: 0n, batches: [batchOf(entriesOf(1n, lastIndex))] } });
  const state = await dumpState(instance);
  await instance.close();
  return state;
}

test('databases that are opened one after the other start no thread, and each is closed', async () => {
  await write('first', 1n);
  let started = 0;
  const count = () => (started += 1);
  process.on('worker', count);
  onTestFinished(() => void process.off('worker', count));
  const written = await write('a', 5n);
  await write('b', 9n);
  await (await families.stage(urisOf('c'), { files })).close();
  expect(openFiles()).toEqual([]);
  await rename(join(directory, 'a'), join(directory, 'moved'));
  const moved = await open('moved', 'read-only');
  expect(await dumpState(moved)).toEqual(written);
  await moved.close();
  expect(openFiles()).toEqual([]);
  expect(started).toBe(0);
});

test('a database that is refused is closed too, and the next one opens', async () => {
  await write('a', 5n);
  await writeFile(join(directory, 'a/db/state.sqlite'), Buffer.alloc(32 * 1024, 'x'));
  await expect(open('a', 'read-write')).rejects.toMatchObject({ code: 'data.corrupt' });
  expect(openFiles()).toEqual([]);
  expect((await write('b', 9n)).lastIndex).toBe(9n);
});

test('of two readers of one database, one goes on when the other has closed', async () => {
  const written = await write('a', 5n);
  const [one, other] = [await open('a', 'read-only'), await open('a', 'read-only')];
  await one.close();
  expect(await dumpState(other)).toEqual(written);
  await other.close();
  expect(openFiles()).toEqual([]);
});
