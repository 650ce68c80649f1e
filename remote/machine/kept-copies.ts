/** Finds what migrations have moved aside. */
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

import { readRunning } from '../../activities/preflight/running-checks.ts';
import { storeAt } from '../../install/detect-store.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { otherFilesOf } from '../../storage/binding/locations/other-files.ts';
import type { InstanceUris, OtherFiles } from '../../storage/contracts.ts';
import { controlPlaneFamilies, defaultFamilies } from '../../storage/families/registry.ts';
import type { DiskUsage } from '../../storage/files/disk-usage.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { isSameContent } from '../../storage/side-files.ts';
import type { KeptCopy } from '../contract.ts';
import { copiesInUse, startDoubt, type OwnStorage } from './own-storage.ts';

export async function keptBeside(path: string): Promise<string[]> {
  const names = await readdir(dirname(path)).catch(() => []);
  const kept = names.filter((name) => name.startsWith(`${basename(path)}.quorumshift-`));
  return kept.map((name) => join(dirname(path), name));
}

/** Those beside the replica's storage, and those that its last migration has recorded. */
export async function keptCopies(
  { primary, lastEnded }: BindingRecord,
  vaultDb?: string,
): Promise<string[]> {
  const aside = (lastEnded?.leftAside ?? []).flatMap(({ uris }) => pathsOf(uris));
  const paths = [...pathsOf(primary.uris), ...aside, ...(vaultDb === undefined ? [] : [vaultDb])];
  const found = [
    ...aside.filter((path) => basename(path).includes('.quorumshift-') && existsSync(path)),
    ...(await Promise.all(paths.map(keptBeside))).flat(),
  ];
  return [...new Set(found)].filter((path) => !/\.(json|lock)$/.test(path)).toSorted();
}

/** The tags of the copies that single attempts of a step make. */
const attemptTags = String.raw`(target|again)-\d+_\d+_\d+|(reversal|found)-\d+_\d+`;

/** The names under which a migration parks, retires or deletes a copy. */
const copyName = new RegExp(
  String.raw`\.quorumshift-(retired-[\w-]+|[\w-]+-(source|target|${attemptTags}))(\.trash-[\w-]+)?$`,
);

/**
 * Measures the copies beside these paths of one replica, and judges them without its record.
 * @param paths the first is that of the log in use
 * @param storage by default, the BoltDB or WAL store that is there
 */
export async function measureKept(
  paths: readonly string[],
  usage: DiskUsage,
  storage: OwnStorage = storageAt(paths[0] ?? ''),
): Promise<KeptCopy[]> {
  const beside = [...new Set((await Promise.all(paths.map(keptBeside))).flat())].toSorted();
  // A migration keeps this marker from its first step to its last (CUT-13).
  const isOpen = beside.some((path) => path.endsWith('-location'));
  const copies = beside.filter(
    (path) => copyName.test(path) && paths.includes(path.replace(copyName, '')),
  );
  if (copies.length === 0) return [];
  const [inUse = ''] = paths;
  const used = await copiesInUse(copies, paths);
  const ofAll = isOpen ? open : await needOfAll({ ...storage, paths, copies });
  const measured: KeptCopy[] = [];
  for (const path of copies) {
    if (used.includes(path)) {
      // Its space counts as the server's.
      measured.push({ path, bytes: 0, neededBecause: isOpen ? 'open' : 'in-use' });
      continue;
    }
    const deniedBefore = usage.denied.length;
    const bytes = await usage.count(path);
    const isDenied = usage.denied.length > deniedBefore;
    measured.push({ path, bytes, ...(ofAll ?? (isDenied ? ahead : await needOf(path, inUse))) });
  }
  return measured;
}

type Need = Omit<KeptCopy, 'path' | 'bytes'>;

const open: Need = { neededBecause: 'open' };
const ahead: Need = { neededBecause: 'ahead' };

async function needOfAll(question: Parameters<typeof startDoubt>[0]): Promise<Need | null> {
  const doubt = await startDoubt(question);
  if (doubt !== null) return { neededBecause: 'unsound', doubt };
  return (await mayBeAhead(question.copies, question.paths[0] ?? '')) ? ahead : null;
}

async function needOf(copy: string, inUse: string): Promise<Need> {
  if (await hasLostLog(copy, inUse)) return { neededBecause: 'no-log' };
  const otherFile = await fileOnlyIn(copy, inUse);
  return otherFile === undefined
    ? { neededBecause: null }
    : { neededBecause: 'other-files', otherFile };
}

function storageAt(raftDir: string): OwnStorage {
  const families = defaultFamilies();
  const options = existsSync(join(dirname(raftDir), 'vault.db')) ? '?snapshots=external' : '';
  const uris = families.expand(`${storeAt(raftDir) ?? 'boltdb'}://${raftDir}${options}`);
  return { families, uris };
}

/** A stray file of the copy, or a side file that the server does not have with that content. */
async function fileOnlyIn(copy: string, inUse: string): Promise<string | undefined> {
  if (storeAt(copy) === undefined) return undefined;
  const [kept, own] = [await otherFilesAt(copy), await otherFilesAt(inUse)];
  const [name] =
    [...kept.sideFiles].find(([one, bytes]) => !isSameContent(bytes, own.sideFiles.get(one))) ?? [];
  return kept.strays[0]?.path ?? (name && join(copy, name));
}

function otherFilesAt(raftDir: string): Promise<OtherFiles> {
  const families = defaultFamilies();
  const uris = families.expand(`${storeAt(raftDir) ?? 'boltdb'}://${raftDir}`);
  return otherFilesOf({ files, families }, uris);
}

/** The server's own directory may have been wiped or restored since the migration. */
async function mayBeAhead(copies: readonly string[], inUse: string): Promise<boolean> {
  for (const copy of copies) {
    if (storeAt(copy) === undefined) continue;
    const [kept, own] = [await lastIndexAt(copy), await lastIndexAt(inUse)];
    if (kept === null || own === null || kept > own) return true;
  }
  return false;
}

/** Such a copy may still have a snapshot or segments, even if the server has lost its log too. */
async function hasLostLog(copy: string, inUse: string): Promise<boolean> {
  if (storeAt(copy) !== undefined) return false;
  const names = await readdir(copy).catch(() => []);
  if (names.some((name) => name === 'snapshots' || name === 'wal')) return true;
  return names.length > 0 && storeAt(inUse) !== undefined && copy.startsWith(`${inUse}.`);
}

async function lastIndexAt(raftDir: string): Promise<bigint | null> {
  const range = await readRunning(async () => {
    const families = defaultFamilies();
    // With this option, a log is read whether or not a snapshot is beside it.
    const uris = families.expand(`${storeAt(raftDir) ?? 'boltdb'}://${raftDir}?snapshots=external`);
    return families.familyOf(uris).logRange?.(uris, { files, skipsStrayFiles: true });
  }).catch(() => undefined);
  return range instanceof Error ? null : (range?.lastIndex ?? null);
}

export function pathsOf(uris: InstanceUris): readonly string[] {
  try {
    return ownPaths(controlPlaneFamilies, uris);
  } catch {
    // Only the agent loads the module of such a family.
    return [];
  }
}
