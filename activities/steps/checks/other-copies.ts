/**
 * Finds every copy of a stopped replica beside the one that a step keeps. A restore can put
 * directories over a fence, so a disk may hold several.
 */
import { basename, dirname } from 'node:path';

import { otherSide, sides, type Side } from '../../../core/migration/losses.ts';
import { ownPaths, parkedUris, sameUris } from '../../../storage/binding/fences/parking.ts';
import { parkedName } from '../../../storage/binding/fences/path-fence.ts';
import { unlessFailing } from '../../../storage/binding/locations/location-marker.ts';
import { copyOn } from '../../../storage/binding/migration/copies.ts';
import { isAtPath, isInPlace } from '../../../storage/binding/migration/path-occupant.ts';
import type { InstanceUris } from '../../../storage/contracts.ts';
import { locationDoubt, type Inspection } from './copy-findings.ts';
import { locate } from './read-copy.ts';
import { wasFoundUnfenced } from './source-writes.ts';

export interface OtherCopy {
  /** The disk that it is on. */
  readonly side: Side;
  /** It is parked under this tag; null if it is at the side's paths. */
  readonly tag: string | null;
  /** Whether it is the side's own copy, and not directories that were found at its paths. */
  readonly isOwn: boolean;
  readonly uris: InstanceUris;
  /** It was seen without a fence, so a node may have run on it. */
  readonly wasOpen: boolean;
}

/** Whether a step has parked directories under this tag that it found at a path. */
export function isFoundTag(tag: string): boolean {
  return /-found-\d+_\d+$/.test(tag);
}

/** The tags under which this migration has parked other directories beside the side's own copy. */
export async function foundTags(inspection: Inspection, side: Side): Promise<string[]> {
  const { files, families, migration } = inspection;
  const { uris, tag: own } = copyOn(migration, side);
  // The record still names those on a disk that is not mounted.
  const recorded = migration.leftAside.filter(
    (it) => isFoundTag(it.tag) && sameUris(it.uris, uris),
  );
  const tags = new Set(recorded.map(({ tag }) => tag));
  for (const path of ownPaths(families, uris)) {
    const prefix = basename(parkedName(path, migration.id));
    for (const name of (await unlessFailing(() => files.list(dirname(path)))) ?? []) {
      const [suffix] = /^-(found-\d+_\d+|source)$/.exec(name.slice(prefix.length)) ?? [];
      const isOfSide = suffix !== undefined && (side === 'source' || suffix !== '-source');
      if (name.startsWith(prefix) && isOfSide) tags.add(`${migration.id}${suffix}`);
    }
  }
  return [...tags].filter((tag) => tag !== own).toSorted();
}

export async function otherCopies(inspection: Inspection, kept: Side): Promise<OtherCopy[]> {
  const { context, families, migration } = inspection;
  const side = otherSide(kept);
  const copy = copyOn(migration, side);
  const [path] = ownPaths(families, copy.uris);
  const wasUnfenced = await wasFoundUnfenced(inspection, side);
  // Directories below an empty mount point are not the copy that was parked on the disk.
  const isHidden = wasUnfenced && (await locationDoubt(inspection, side)) !== null;
  const uris = isHidden
    ? parkedUris(families, copy.uris, copy.tag)
    : ((await unlessFailing(() => locate(context, copy))) ?? copy.uris);
  const isParked = path !== undefined && ownPaths(families, uris)[0] !== path;
  const isOpen = (await isUnfenced(inspection, side)) && !(await hasPath(inspection, kept));
  const wasOpen = isParked ? wasUnfenced : isOpen;
  const found: OtherCopy[] = [
    { side, tag: isParked ? copy.tag : null, isOwn: true, uris, wasOpen },
  ];
  if (isParked && isOpen)
    found.push({ side, tag: null, isOwn: false, uris: copy.uris, wasOpen: true });
  for (const one of sides) {
    for (const tag of await foundTags(inspection, one)) {
      const parked = parkedUris(families, copyOn(migration, one).uris, tag);
      found.push({ side: one, tag, isOwn: false, uris: parked, wasOpen: isFoundTag(tag) });
    }
  }
  return found;
}

/** Whether a directory is at one of the side's paths. */
async function isUnfenced(inspection: Inspection, side: Side): Promise<boolean> {
  const { files, families, migration } = inspection;
  for (const path of ownPaths(families, copyOn(migration, side).uris)) {
    if ((await unlessFailing(() => files.stat(path)))?.kind === 'directory') return true;
  }
  return false;
}

/** In place, whether this side's copy is the directory at the path that both share. */
async function hasPath(inspection: Inspection, side: Side): Promise<boolean> {
  const { families, migration } = inspection;
  const { uris, tag } = copyOn(migration, side);
  const [path = ''] = ownPaths(families, uris);
  return isInPlace(migration) && isAtPath(inspection, path, tag);
}
