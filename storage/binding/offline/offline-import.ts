/**
 * An import without a migration: the target's places are reserved by fences, the state is staged
 * and published under parked names beside them, then admitted, the last place making the instance.
 * At no moment can a process open half of it, or start empty at a place that is about to be filled.
 *
 * Call it again to resume an interrupted import, or {@link discardImport} to remove it.
 */
import { dirname } from 'node:path';

import { fail, hasCode } from '../../../core/errors.ts';
import type { InstanceUris, StagingInstance } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { readFence, refuseFenced } from '../../files/fence-text.ts';
import type { FileLayer, PathAccess } from '../../files/file-layer.ts';
import { lockInstance } from '../../files/instance-lock.ts';
import { requireWhole } from '../../image/copy-state.ts';
import { lookAt, removeDraft, removeFence } from '../fences/fence-file.ts';
import { requireNoLink, requireSeparate } from '../fences/fence-obstacles.ts';
import { parkedUris } from '../fences/parking.ts';
import {
  moveToTrash,
  parkedName,
  removeTrash,
  reservePath,
  trashName,
  unfencePath,
  type FencedPath,
} from '../fences/path-fence.ts';
import {
  giveInstance,
  instanceAccess,
  makeFor,
  makePlaces,
  makePrivatePlaces,
} from '../locations/instance-access.ts';

/** One import at a time into one place, so one tag. */
const importTag = 'import';

/** What an import's fences say. */
export const importOwner = { replica: 'none', migration: 'import' };

export interface OfflineTarget {
  readonly families: FamilyRegistry;
  readonly files: FileLayer;
  readonly uris: InstanceUris;
}

/** `completed`: an earlier import had published it already. */
export type ImportEnd = 'imported' | 'completed';

export interface OfflineOptions {
  /** Whose the instance is to be; absent: private to the owner of the directory around it. */
  readonly access?: PathAccess | null;
  /** Reads what was published, where it lies now. If it throws, no fence is taken away. */
  readonly check?: (published: InstanceUris, end: ImportEnd) => Promise<void>;
}

/**
 * Fills the target by `fill` and makes it an instance. Answers `completed` when an earlier import
 * had published it already: `fill` was not called, and what is there is that import's.
 * @throws `instance.not-empty`, `instance.locked`, `uri.invalid` where the places are not apart,
 *   and what `fill` throws: the place stays staged then
 */
export async function importOffline(
  target: OfflineTarget,
  fill: (staging: StagingInstance) => Promise<void>,
  options: OfflineOptions = {},
): Promise<ImportEnd> {
  const { files } = target;
  const places = importPlaces(target);
  const begun = await beingAdmitted(target);
  if (begun !== null) {
    await holding(target, 'complete', async () => {
      await options.check?.(begun, 'completed');
      await admit(target, places);
    });
    return 'completed';
  }
  const paths = places.map(({ path }) => path);
  await requireNoMigration(target, paths);
  await requireSeparate(files, paths);
  await requireEmpty(target);
  for (const path of paths) await requireNoLink(files, path);
  await target.families.familyOf(target.uris).clear?.(target.uris, { files });
  for (const place of places) {
    if (options.access) await makeFor(files, dirname(place.path), options.access);
    await reservePath(files, place, importOwner);
  }
  return holding(target, 'write to', () => stageAndAdmit(target, fill, options));
}

async function stageAndAdmit(
  target: OfflineTarget,
  fill: (staging: StagingInstance) => Promise<void>,
  { access = null, check }: OfflineOptions,
): Promise<ImportEnd> {
  const { families, uris } = target;
  const staged = parkedUris(families, uris, importTag);
  const published = await isPublished(target, staged);
  if (published) {
    // Whoever published it may have been killed before the removal of the marker was durable.
    for (const { parked } of importPlaces(target)) await target.files.syncDirectory(parked);
  } else {
    await makePlaces(target, staged, access);
    await makePrivatePlaces(target, staged);
    await withStaging(target, staged, fill);
    // Opened again: what is published is what the last checkpoint says, read back from disk.
    await withStaging(target, staged, async (staging) => {
      requireWhole(staging);
      await staging.publish();
    });
  }
  const end = published ? 'completed' : 'imported';
  await check?.(staged, end);
  await giveInstance(target, staged, access ?? (await instanceAccess(target, staged)));
  await admit(target, importPlaces(target));
  return end;
}

/**
 * Runs `work` while no other import or discard works at these places: by a lock on the fence of the
 * log's place, which stands from before anything is staged until it has been admitted, last. A
 * target without that fence has nothing that is being imported.
 * @throws `instance.locked`, naming the holder
 */
async function holding<T>(
  target: OfflineTarget,
  action: string,
  work: () => Promise<T>,
): Promise<T> {
  const { files, uris } = target;
  const path = importPlaces(target).at(-1)?.path;
  if (path === undefined || !(await isImportFence(files, path))) return work();
  const lock = await lockInstance(files, { instance: uris.log, path, kind: 'exclusive', action });
  try {
    return await work();
  } finally {
    await lock.release();
  }
}

/**
 * Removes what an interrupted import left, and touches nothing else; answers whether there was any.
 * @throws `instance.not-empty` once it has been published and is being admitted, `instance.locked`
 *   while an import is under way
 */
export async function discardImport(target: OfflineTarget): Promise<boolean> {
  return holding(target, 'discard', () => discardHeld(target));
}

async function discardHeld(target: OfflineTarget): Promise<boolean> {
  const { files, uris } = target;
  if ((await beingAdmitted(target)) !== null) {
    throw fail('instance.not-empty', {
      action: 'discard',
      instance: uris.log,
      actual: `it is complete and partly moved to its path; ${await waysOut(target)}`,
    });
  }
  let found = false;
  const places = importPlaces(target);
  await requireNoMigration(
    target,
    places.map(({ path }) => path),
  );
  for (const { path, parked } of places) {
    const trash = trashName(parked, 'discarded');
    await removeTrash(files, trash);
    await removeDraft(files, parked);
    const left = await lookAt(files, parked);
    found ||= left.kind !== 'absent';
    if (left.kind === 'fence') await removeFence(files, parked);
    else await moveToTrash(files, { parked, trash });
    await removeTrash(files, trash);
    if (!(await isImportFence(files, path))) continue;
    found = true;
    await removeFence(files, path);
  }
  return found;
}

/** Nothing marks a directory that is in place as the import's, so only its user may remove it. */
async function waysOut(target: OfflineTarget): Promise<string> {
  const { fenced, others } = await pathsByFence(target);
  const complete = 'the same command without --discard completes it';
  // Without a fence, a node may have run on it.
  if (fenced.length === 0) return complete;
  return `${complete}. To discard it, first move ${others.join(' and ')} away`;
}

/** The log's place last: while one of the others is fenced, no node starts. */
function importPlaces({ families, uris }: OfflineTarget): FencedPath[] {
  const places = families
    .familyOf(uris)
    .places(uris)
    .filter((place) => !place.shared);
  const ordered = places.toSorted((a, b) => Number(a.role === 'log') - Number(b.role === 'log'));
  return ordered.map(({ path }) => ({ path, parked: parkedName(path, importTag) }));
}

/**
 * Where a published import lies whose places have begun to be admitted; else null. After an
 * exchange the fence lies at the parked name, behind a directory; a place still to come has its
 * directory parked behind its fence. While places are being reserved neither is so.
 */
async function beingAdmitted(target: OfflineTarget): Promise<InstanceUris | null> {
  const { families, files, uris } = target;
  let admitted = 0;
  let exchanged = 0;
  const waiting = new Map<string, string>();
  for (const { path, parked } of importPlaces(target)) {
    const isDirectory = (await lookAt(files, path)).kind === 'directory';
    const behind = await lookAt(files, parked);
    if (isDirectory) admitted += 1;
    if (isDirectory && (await isImportFence(files, parked))) exchanged += 1;
    if ((await isImportFence(files, path)) && behind.kind === 'directory')
      waiting.set(path, parked);
  }
  const now = families.familyOf(uris).relocate(uris, (path) => waiting.get(path) ?? path);
  if (exchanged > 0) return now;
  // A directory may be there that no admission has brought.
  return admitted > 0 && waiting.size > 0 && (await isPublished(target, now)) ? now : null;
}

async function isImportFence(files: FileLayer, path: string): Promise<boolean> {
  return (await readFence(files, path))?.migration === importOwner.migration;
}

async function admit({ files }: OfflineTarget, places: readonly FencedPath[]): Promise<void> {
  for (const place of places) {
    await unfencePath(files, place);
    await removeFence(files, place.parked);
  }
}

/** @throws `instance.fenced` where a migration's fence stands, its own or one that it left */
async function requireNoMigration(
  { files, uris }: OfflineTarget,
  paths: readonly string[],
): Promise<void> {
  for (const path of paths) {
    const isImport = await isImportFence(files, path);
    if (!isImport) await refuseFenced(files, { instance: uris.log, path });
  }
}

async function requireEmpty(target: OfflineTarget): Promise<void> {
  const { families, files, uris } = target;
  const family = families.familyOf(uris);
  const reason = family.targetProblem?.(uris) ?? null;
  if (reason !== null) throw fail('uri.invalid', { uri: uris.meta, reason });
  const { fenced, others } = await pathsByFence(target);
  // It is resumed, so a key in a shared store may be its own. Staging and publishing refuse any
  // other; once it is published, `check` does.
  if (fenced.length > 0 && others.length === 0) return;
  const actual = await family.occupied(uris, { files });
  if (actual === null) return;
  throw fail('instance.not-empty', { action: 'write to', instance: uris.log, actual });
}

async function pathsByFence(target: OfflineTarget): Promise<Record<'fenced' | 'others', string[]>> {
  const fenced: string[] = [];
  const others: string[] = [];
  for (const { path } of importPlaces(target)) {
    if (await isImportFence(target.files, path)) fenced.push(path);
    else others.push(path);
  }
  return { fenced, others };
}

async function withStaging(
  { families, files }: OfflineTarget,
  staged: InstanceUris,
  work: (staging: StagingInstance) => Promise<void>,
): Promise<void> {
  const staging = await families.stage(staged, { files });
  try {
    await work(staging);
  } finally {
    await staging.close();
  }
}

async function isPublished(target: OfflineTarget, staged: InstanceUris): Promise<boolean> {
  try {
    const { families, files } = target;
    await (await families.open(staged, 'read-only', { files })).close();
    return true;
  } catch (error) {
    if (hasCode(error, 'instance.staging') || hasCode(error, 'instance.missing')) return false;
    throw error;
  }
}
