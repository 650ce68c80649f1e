/** Looking at what a power loss or a failure left, through the public surface. */
import { deepStrictEqual } from 'node:assert/strict';
import { readdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

import { QuorumshiftError, type ErrorCode } from '../../../core/errors.ts';
import type { OpenMode } from '../../../storage/contracts.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { dumpState, type StateDump } from '../../../storage/testing/state-dump.ts';
import { dumpModel, type StateModel } from '../../../storage/testing/state-model.ts';
import { long } from './traced-process.ts';
import { importOnce } from './workloads.ts';
import { seed } from '../../setup/sampling.ts';

const families = defaultFamilies();
const context = { files: nodeFileLayer };

/** What opening finds: the whole state as read back, or the code of the refusal. */
export async function openedAt(
  uri: string,
  mode: OpenMode = 'read-write',
): Promise<StateDump | ErrorCode> {
  try {
    const instance = await families.open(families.expand(uri), mode, context);
    try {
      return await dumpState(instance);
    } finally {
      await instance.close();
    }
  } catch (error) {
    if (error instanceof QuorumshiftError && unfinished.includes(error.code)) return error.code;
    throw error;
  }
}

/**
 * Whether opening fails because a MANIFEST is missing. If every sync fails while RocksDB opens, two
 * MANIFESTs are left, and the one that CURRENT names is gone. The instance is then refused, with
 * nothing lost.
 */
export async function lacksManifest(uri: string): Promise<boolean> {
  try {
    await openedAt(uri);
    return false;
  } catch (error) {
    return error instanceof Error && /MANIFEST-\d+: No such file/.test(error.message);
  }
}

/** Points CURRENT at the older MANIFEST, which is the remedy in docs/troubleshoot/. */
export function nameOlderManifest(uri: string): void {
  const root = new URL(uri).pathname;
  const [older = ''] = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.includes('MANIFEST-'))
    .map((name) => join(root, name))
    .toSorted();
  writeFileSync(join(dirname(older), 'CURRENT'), `${basename(older)}\n`);
}

/** Hashing a model's 9 MiB again for each fault would take a sixth of the time. */
const modelDumps = new WeakMap<StateModel, StateDump>();

function dumpOnce(model: StateModel): StateDump {
  const dump = modelDumps.get(model) ?? dumpModel(model);
  modelDumps.set(model, dump);
  return dump;
}

/** Checks that the state equals one of the allowed states, bit for bit. */
export function expectOneOf(
  found: StateDump | ErrorCode,
  allowed: readonly (StateModel | undefined)[],
): void {
  const dumps = allowed.flatMap((model) => (model === undefined ? [] : [dumpOnce(model)]));
  const same = dumps.find((dump) => isSame(found, dump));
  if (same === undefined) deepStrictEqual(found, dumps[0]);
}

function isSame(found: StateDump | ErrorCode, expected: StateDump): boolean {
  try {
    deepStrictEqual(found, expected);
    return true;
  } catch {
    return false;
  }
}

/** How a place is refused that never became an instance. */
export const unfinished: readonly ErrorCode[] = ['instance.missing', 'instance.staging'];

/**
 * Checks a location whose creation was not acknowledged. It must hold nothing, a staging instance
 * or the empty instance, and must never block the next attempt.
 */
export async function expectUnfinishedCreation(uri: string, empty: StateModel): Promise<void> {
  const found = await openedAt(uri);
  if (typeof found === 'object') return expectOneOf(found, [empty]);
  deepStrictEqual(unfinished.includes(found), true, `it is refused by ${found}`);
  const staging = await families.stage(families.expand(uri), context);
  await staging.publish();
  expectOneOf(await openedAt(uri), [empty]);
}

/** Returns up to `count` evenly spread numbers of `1..total`, including the last one. */
export function spread(total: number, count: number): number[] {
  const some = Math.min(total, count);
  return Array.from({ length: some }, (_, i) => Math.round(((i + 1) * total) / some));
}

/**
 * Calls `check` for some of the places `1..total`, or for all, ascending; a failure says where it
 * was. `dense` are places that are never left out.
 */
export async function atPlaces(
  options: { total: number; places: number; dense?: readonly number[]; after?: string },
  check: (k: number) => Promise<void>,
): Promise<void> {
  const { total, places, dense = [], after = '' } = options;
  const some = new Set([...spread(total, long ? total : places), ...dense]);
  for (const k of [...some].toSorted((a, b) => a - b)) {
    await inPlace(`${after} at place ${k} of ${total}`, () => check(k));
  }
}

/** Runs the check; a failure says where it was, and how to have it again. */
export async function inPlace(place: string, check: () => Promise<void>): Promise<void> {
  try {
    await check();
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new Error(`${place}, QUORUMSHIFT_SEED=${seed}: ${reason}`, { cause });
  }
}

/** How many mutations were acknowledged. */
export function appliedIn(told: readonly string[]): number {
  return told.filter((text) => text.startsWith('applied')).length;
}

/** Goes on with an import, in this process. */
export async function resumeImport(uri: string): Promise<void> {
  const uris = families.expand(uri);
  await importOnce({ family: families.familyOf(uris), uris, seed, tell: () => {} });
}
