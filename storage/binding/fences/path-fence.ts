/**
 * The path fence (CUT-7): while a replica is stopped for a migration, each path that a process may
 * be configured with holds a file instead of the instance, so that no process can open it, nor open
 * it empty. The instance's directory is stored beside it under its parked name, and comes back by
 * an atomic exchange of the two names. No byte inside changes.
 *
 * ```
 *              at the path      at the parked name
 *   before     directory        nothing
 *   prepared   directory        fence            (fence file durable before the exchange)
 *   fenced     fence            directory
 *   unfenced   directory        fence            (left until removed; the same as prepared)
 *   reserved   fence            nothing          (a target's path; its parked name fills later)
 * ```
 *
 * An exchange is its own inverse. So each function first checks what is at both names, and does
 * only what is missing: it may be repeated, also after a crash. Each one syncs the parent directory
 * even if nothing was missing, because an earlier attempt may have died just before that. Callers
 * hold `record.lock` and have checked their token (OPS-5).
 */
import { basename, dirname } from 'node:path';

import { assert, fail, type QuorumshiftError } from '../../../core/errors.ts';
import { isErrno, makeDirectories, removeTree } from '../../files/durable-files.ts';
import type { Fence } from '../../files/fence-text.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { describe, lookAt, writeFence, type AtName } from './fence-file.ts';
import { requireFenceable } from './fence-obstacles.ts';

export interface FencedPath {
  /** As the process's configuration names it; absolute. */
  readonly path: string;
  /** From {@link parkedName}: in the same directory. */
  readonly parked: string;
}

export interface FenceOwner {
  readonly replica: string;
  readonly migration: string;
}

/**
 * Where the instance of `path` is stored while fenced: the path, a mark and `tag`, in the same
 * directory. The tag's characters keep it from any name that braft treats specially (it ends in no
 * `.tmp`).
 */
export function parkedName(path: string, tag: string): string {
  assert(/^[A-Za-z0-9_-]{1,64}$/.test(tag), 'a parking tag is 1 to 64 letters, digits, - and _');
  return `${path}.quorumshift-${tag}`;
}

/** Where `parked` waits for its removal; `unique` must not have been used for it before. */
export function trashName(parked: string, unique: string): string {
  return `${parked}.trash-${unique}`;
}

/**
 * Fences an instance's path: the directory goes to its parked name, the fence stands at the path. A
 * missing path gets only a fence. Durable when resolved.
 * @throws `fence.unexpected`, `io.exchange-unsupported`
 */
export async function fencePath(
  files: FileLayer,
  place: FencedPath,
  owner: FenceOwner,
): Promise<void> {
  const { path, parked } = place;
  const found = await look(files, place);
  requireOwner(found, owner);
  if (isFenced(found) || isReserved(found, 'nothing')) return files.syncDirectory(dirname(path));
  if (found.path.kind === 'absent' && isFree(found, 'nothing')) {
    await makeDirectories(files, dirname(path));
    return standAt(files, place, { ...owner, parked, holds: 'nothing' });
  }
  // The path may have been missing when it was fenced before.
  const isVacant = isFree(found, 'directory') || isFree(found, 'nothing');
  if (found.path.kind !== 'directory' || !isVacant) throw unexpected(found);
  await requireFenceable(files, path);
  // One that was prepared may not be durable under its name yet.
  if (isPrepared(found, owner)) await files.syncDirectory(dirname(path));
  else await writeFence(files, parked, { ...owner, parked, holds: 'directory' });
  await files.exchange(path, parked);
  await files.syncDirectory(dirname(path));
}

/** Writes the fence of a parked directory again, if somebody has deleted it. */
export async function restoreFence(
  files: FileLayer,
  place: FencedPath,
  owner: FenceOwner,
): Promise<void> {
  const { path, parked } = await look(files, place);
  if (path.kind !== 'absent' || parked.kind !== 'directory') return;
  await writeFence(files, place.path, { ...owner, parked: place.parked, holds: 'directory' });
}

/**
 * Writes the fence at the parked name in advance, so that {@link fencePath} is quick. Does nothing
 * if the path is not a directory.
 */
export async function prepareFence(
  files: FileLayer,
  place: FencedPath,
  owner: FenceOwner,
): Promise<void> {
  const { path, parked } = place;
  const found = await look(files, place);
  if (found.path.kind !== 'directory' || found.parked.kind !== 'absent') return;
  await requireFenceable(files, path);
  await writeFence(files, parked, { ...owner, parked, holds: 'directory' });
}

/**
 * Reserves a target's path, which must be absent or an empty directory. The fence is put there
 * durably, and the parked name is free for the staging directory. Missing parents are created.
 * @throws `fence.unexpected` when the path is in use
 */
export async function reservePath(
  files: FileLayer,
  place: FencedPath,
  owner: FenceOwner,
): Promise<void> {
  const { path, parked } = place;
  const found = await look(files, place);
  requireOwner(found, owner);
  if (isFenced(found) || isReserved(found, 'directory')) return files.syncDirectory(dirname(path));
  if (!isFree(found, 'directory')) throw unexpected(found);
  if (found.path.kind === 'directory') {
    await requireFenceable(files, path);
    // Not fenced yet, but a missing path is no worse than an empty directory.
    await removeEmpty(files, found);
  } else if (found.path.kind !== 'absent') throw unexpected(found);
  await makeDirectories(files, dirname(path));
  await standAt(files, place, { ...owner, parked, holds: 'directory' });
}

/**
 * Moves a parked instance to its path, either back again or, once complete, for the first time
 * ("admit"). The fence is then at the parked name, until `removeFence` there. Durable when
 * resolved.
 * @throws `fence.unexpected`
 */
export async function unfencePath(files: FileLayer, place: FencedPath): Promise<void> {
  const { path, parked } = place;
  const found = await look(files, place);
  if (found.path.kind === 'directory' && (isFree(found, 'directory') || isFree(found, 'nothing'))) {
    return files.syncDirectory(dirname(path));
  }
  if (found.path.kind === 'absent' && found.parked.kind === 'directory') {
    // Somebody has deleted the fence.
    await files.rename(parked, path);
    return files.syncDirectory(dirname(path));
  }
  if (isReserved(found, 'nothing')) await files.makeDirectory(parked);
  else if (!isFenced(found)) throw unexpected(found);
  // The directory at the parked name must be durable before the path names it.
  await files.syncDirectory(dirname(path));
  await files.exchange(path, parked);
  await files.syncDirectory(dirname(path));
}

/**
 * Whether the fencing of a missing path stopped before a fence was placed there. Only the parked
 * name then needs cleaning up.
 */
export async function isUntouched(files: FileLayer, place: FencedPath): Promise<boolean> {
  const found = await look(files, place);
  return found.path.kind === 'absent' && isFree(found, 'nothing');
}

/**
 * Durably renames a parked directory to a unique name. This is the quick half of discarding it,
 * under `record.lock`. {@link removeTrash} follows, without the lock.
 * @throws `fence.unexpected` if a fence or another file is there
 */
export async function moveToTrash(
  files: FileLayer,
  { parked, trash }: { parked: string; trash: string },
): Promise<void> {
  const found = await lookAt(files, parked);
  if (found.kind === 'directory') await files.rename(parked, trash);
  else if (found.kind !== 'absent') {
    throw fail('fence.unexpected', { path: parked, actual: `${describe(found)} is at ${parked}` });
  }
  const parent = dirname(parked);
  if ((await files.stat(parent)) !== null) await files.syncDirectory(parent);
}

/** Removes what {@link moveToTrash} has moved, if anything. */
export async function removeTrash(files: FileLayer, trash: string): Promise<void> {
  assert(/\.trash-[^/]+$/.test(basename(trash)), 'only trash is removed as trash');
  if ((await files.stat(trash)) === null) return;
  // Otherwise a power cut could bring back the parked name, with half of its tree.
  await files.syncDirectory(dirname(trash));
  await removeTree(files, trash);
  await files.syncDirectory(dirname(trash));
}

interface Found {
  readonly place: FencedPath;
  readonly path: AtName;
  readonly parked: AtName;
}

async function look(files: FileLayer, place: FencedPath): Promise<Found> {
  const { path, parked } = place;
  assert(dirname(path) === dirname(parked) && path !== parked, 'a parked name is beside its path');
  return { place, path: await lookAt(files, path), parked: await lookAt(files, parked) };
}

function isFenced({ place, path, parked }: Found): boolean {
  return isOwn(path, place) && parked.kind === 'directory';
}

function isReserved({ place, path, parked }: Found, holds: Fence['holds']): boolean {
  return isOwn(path, place, holds) && parked.kind === 'absent';
}

/**
 * Whether the parked name is empty, or holds the fence that an earlier attempt or an unfencing
 * left.
 */
function isFree({ place, parked }: Found, holds: Fence['holds']): boolean {
  return parked.kind === 'absent' || isOwn(parked, place, holds);
}

/**
 * Migrations of two replicas with the same id use the same parked name. The fence names its owner.
 * @throws `fence.unexpected` if another owner's fence is at the path
 */
function requireOwner(found: Found, { replica, migration }: FenceOwner): void {
  if (found.path.kind !== 'fence') return;
  const { fence } = found.path;
  if (fence.replica !== replica || fence.migration !== migration) throw unexpected(found);
}

/** Whether this owner's fence is already at the parked name. */
function isPrepared({ place, parked }: Found, { replica, migration }: FenceOwner): boolean {
  if (parked.kind !== 'fence' || !isOwn(parked, place, 'directory')) return false;
  return parked.fence.replica === replica && parked.fence.migration === migration;
}

/** Whether it is the fence that belongs between these two names. */
function isOwn(found: AtName, place: FencedPath, holds?: Fence['holds']): boolean {
  if (found.kind !== 'fence' || found.fence.parked !== place.parked) return false;
  return holds === undefined || found.fence.holds === holds;
}

/** Atomically puts a fence at a missing path, by writing it at the parked name and renaming it. */
async function standAt(files: FileLayer, place: FencedPath, fence: Fence): Promise<void> {
  await writeFence(files, place.parked, fence);
  await files.rename(place.parked, place.path);
  await files.syncDirectory(dirname(place.path));
}

async function removeEmpty(files: FileLayer, found: Found): Promise<void> {
  try {
    await files.removeDirectory(found.place.path);
  } catch (error) {
    if (isErrno(error, 'ENOTEMPTY')) throw unexpected(found);
    throw error;
  }
}

function unexpected({ place, path, parked }: Found): QuorumshiftError {
  const actual = `${describe(path)} is at the path, ${describe(parked)} at ${place.parked}`;
  return fail('fence.unexpected', { path: place.path, actual });
}
