/** Damages one file of an instance at a time, and looks at what opening it comes to. */
import { readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';

import { QuorumshiftError } from '../../../../core/errors.ts';
import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../../storage/files/node-file-layer.ts';
import { seededRandom } from '../../../../storage/testing/seeded-random.ts';
import { dumpState, type StateDump } from '../../../../storage/testing/state-dump.ts';

const families = defaultFamilies();
const context = { files: nodeFileLayer };

const pageBytes = 4096;

export interface Damage {
  readonly kind: 'flip' | 'truncate' | 'zero';
  /** A bit, the bytes left, or where a page begins. */
  readonly at: number;
}

/** Single bits, spread over a file. */
export function flipsOf(bytes: number, { count, seed }: { count: number; seed: number }): Damage[] {
  const random = seededRandom(seed);
  const parts = Math.min(count, bytes * 8);
  const bounds = Array.from({ length: parts + 1 }, (_, i) => Math.floor((i * bytes * 8) / parts));
  return bounds.slice(1).map((to, i) => {
    const from = bounds[i] as number;
    return { kind: 'flip', at: from + random.below(to - from) };
  });
}

/** What a disk or a file system loses of a file: its end, or whole pages, which are zeros then. */
export function lossesOf(bytes: number): Damage[] {
  const places = new Set([0, bytes >>> 1, Math.max(0, bytes - 1)]);
  const pages = new Set([...places].map((at) => at - (at % pageBytes)));
  return [
    ...[...places].map((at): Damage => ({ kind: 'truncate', at })),
    ...[...pages].map((at): Damage => ({ kind: 'zero', at })),
  ];
}

/** Null where it changes nothing. */
export function damaged(content: Buffer, { kind, at }: Damage): Buffer | null {
  if (kind === 'truncate') return content.subarray(0, at);
  const copy = Buffer.from(content);
  if (kind === 'zero') copy.fill(0, at, Math.min(at + pageBytes, copy.length));
  else copy.writeUInt8((copy[at >>> 3] as number) ^ (1 << (at & 7)), at >>> 3);
  return copy.equals(content) ? null : copy;
}

export async function filesBelow(directory: string): Promise<string[]> {
  const names = await readdir(directory, { recursive: true });
  const stats = await Promise.all(names.map((name) => stat(join(directory, name))));
  return names.filter((_, i) => stats[i]?.isFile()).toSorted();
}

export async function damageFile(path: string, damage: Damage): Promise<boolean> {
  const bytes = damaged(await readFile(path), damage);
  if (bytes === null) return false;
  await writeFile(path, bytes);
  return true;
}

/** The state as it is read back, or the refusal. */
export async function opened(
  uri: string,
  mode: 'read-only' | 'read-write',
): Promise<StateDump | QuorumshiftError> {
  try {
    const instance = await families.open(families.expand(uri), mode, context);
    try {
      return await dumpState(instance);
    } finally {
      await instance.close();
    }
  } catch (error) {
    if (error instanceof QuorumshiftError) return error;
    throw error;
  }
}

/** Whether `found` is `state` but for its last entries. */
export function isBeginningOf(found: StateDump, state: StateDump): boolean {
  const { lastIndex } = found;
  const entries = state.entries.slice(0, found.entries.length);
  return lastIndex <= state.lastIndex && isDeepStrictEqual(found, { ...state, lastIndex, entries });
}
