/** Opens one RocksDB instance through the family, and through the C++ store. */
import { cp, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished } from 'vitest';

import { QuorumshiftError } from '../../../core/errors.ts';
import type { Instance, OpenMode } from '../../../storage/contracts.ts';
import { entryAt, type LogEntry } from '../../../storage/entry-batch.ts';
import { rocksdbFamily as family } from '../../../storage/families/rocksdb/family.ts';
import { namedManifest } from '../../../storage/families/rocksdb/lost-manifest.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { dumpText } from './rocksdb-turns.ts';
import type { StoreDriver } from './store-driver.ts';

export const urisOf = (path: string) => family.expand(`rocksdb://${path}`);
export const convert = async (path: string) => family.inProcess?.convert(urisOf(path), { files });

export async function freshPath(): Promise<string> {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-turns-'));
  onTestFinished(() => rm(root, { recursive: true, force: true }));
  return join(root, 'instance');
}

export async function opened<Result>(
  path: string,
  mode: OpenMode,
  use: (instance: Instance) => Promise<Result>,
) {
  const instance = await family.open(urisOf(path), mode, { files });
  try {
    return await use(instance);
  } finally {
    await instance.close();
  }
}

export async function converted(): Promise<string> {
  const path = await freshPath();
  await opened(path, 'create', async () => {});
  await convert(path);
  return path;
}

/** Reads the instance through its family. Returns the state, or the code of the refusal. */
export function readByFamily(path: string, mode: OpenMode = 'read-only'): Promise<string> {
  return opened(path, mode, async (instance) => {
    const state = instance.state();
    const entries: LogEntry[] = [];
    for await (const batch of instance.read(state.firstIndex, state.lastIndex)) {
      for (let i = 0; i < batch.count; i += 1) entries.push(entryAt(batch, i));
    }
    return dumpText({ ...state, entries });
  }).catch((error: unknown) => (error instanceof QuorumshiftError ? error.code : String(error)));
}

export async function readByCpp(driver: StoreDriver, path: string): Promise<string> {
  const answer = await driver.ask('database open', path);
  if (answer !== 'ok') return answer.slice(0, answer.indexOf(':'));
  const dump = await driver.ok('database dump');
  await driver.ok('database close');
  return dump;
}

export async function filesOf(path: string, ending: string): Promise<string[]> {
  const names = (await readdir(join(path, 'db'))).filter((name) => name.endsWith(ending));
  return names.toSorted().map((name) => join(path, 'db', name));
}

export async function manifestOf(path: string): Promise<string> {
  return join(path, 'db', (await namedManifest(join(path, 'db'))) ?? '');
}

export type Damage = (path: string) => Promise<void>;

export async function damagedCopy(path: string, damage: Damage): Promise<string> {
  const copy = await freshPath();
  await cp(path, copy, { recursive: true });
  await damage(copy);
  return copy;
}

export async function contentsOf(path: string): Promise<string[][]> {
  const all = await filesOf(path, '');
  return Promise.all(all.map(async (file) => [file, await readFile(file, 'hex')]));
}

/** Expects both stores to refuse a damaged copy, and to change none of its files. */
export async function expectRefused(
  driver: StoreDriver,
  path: string,
  damage: Damage,
): Promise<void> {
  const copy = await damagedCopy(path, damage);
  const before = await contentsOf(copy);
  expect(await readByFamily(copy)).toBe('data.corrupt');
  expect(await readByFamily(copy, 'read-write')).toBe('data.corrupt');
  expect(await readByCpp(driver, copy)).toBe('data.corrupt');
  expect(await contentsOf(copy)).toEqual(before);
}
