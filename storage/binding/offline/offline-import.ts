/**
 * An import without a migration. Fences reserve the target's paths. The state is staged and
 * published under parked names beside them, and then admitted, and the last path completes the
 * instance. At no moment can a process open half of it, or start empty at a path that is about to
 * be filled.
 *
 * Call it again to resume an interrupted import, or {@link discardImport} to remove it.
 */
import { dirname } from 'node:path';

import { fail, hasCode, isNoInstance } from '../../../core/errors.ts';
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

/** Only one import at a time writes to a path, so one tag suffices. */
const importTag = 'import';

/** The owner that an import's fences name. */
export const importOwner = { replica: 'none', migration: 'import' };

export interface OfflineTarget {
  readonly families: FamilyRegistry;
  readonly files: FileLayer;
  readonly uris: InstanceUris;
}

/** `completed`: an earlier import had published it already. */
export type ImportEnd = 'imported' | 'completed';

export interface OfflineOptions {
  /**
   * The instance's owner and permissions. By default it is private to the parent directory's owner.
   */
  readonly access?: PathAccess | null;
  /** Reads the published instance at its current location. If this throws, no fence is removed. */
  readonly check?: (published: InstanceUris, end: ImportEnd) => Promise<void>;
}

/**
 * Fills the target with `fill` and makes it an instance. Returns `completed` if an earlier import
 * had already published it. `fill` was then not called, and the data is from that import.
 * @throws `instance.not-empty`, `instance.locked`, `uri.invalid` if the paths overlap, and what
 *   `fill` throws, which leaves the target staged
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
    // The process that published it may have been killed before the removal of the marker was
    // durable.
    for (const { parked } of importPlaces(target)) await target.files.syncDirectory(parked);
  } else {
    await makePlaces(target, staged, access);
    await makePrivatePlaces(target, staged);
    await withStaging(target, staged, fill);
    // Reopen it, so that the published state is the last checkpoint as read back from disk.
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
 * Runs `work` while no other import or discard uses these paths. It locks the fence at the log's
 * path, which exists from before anything is staged until that path is admitted, last of all. A
 * target without that fence has no import in progress.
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
 * Removes what an interrupted import left, and touches nothing else. Returns whether there was
 * anything.
 * @throws `instance.not-empty` once it has been published and is being admitted, `instance.locked`
 *   while an import is in progress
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

/** The log's path comes last, because no node starts while one of the others is fenced. */
function importPlaces({ families, uris }: OfflineTarget): FencedPath[] {
  const places = families
    .familyOf(uris)
    .places(uris)
    .filter((place) => !place.shared);
  const ordered = places.toSorted((a, b) => Number(a.role === 'log') - Number(b.role === 'log'));
  return ordered.map(({ path }) => ({ path, parked: parkedName(path, importTag) }));
}

/**
 * The location of a published import whose admission has begun; otherwise null. After an exchange,
 * the directory is at the path and the fence at the parked name. A path that is still to come has
 * its directory parked behind its fence. Neither is true while paths are being reserved.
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
  // There may be a directory that no admission put there.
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

/** @throws `instance.fenced` if a fence of a current or past migration is there */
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
  // The import is resumed, so a key in a shared store may be its own. Staging and publishing refuse
  // any other key, and after publishing, `check` does.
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
    if (hasCode(error, 'instance.staging') || isNoInstance(error)) return false;
    throw error;
  }
}
