/**
 * Finds out whether an instance is still at its location, without opening it (CUT-14). A disk that
 * was wiped, one that is not mounted and a directory that was moved look the same.
 */
import { dirname } from 'node:path';

import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { isErrno } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { timeFormatName } from '../../files/time-format-file.ts';
import { resolveExisting } from '../fences/fence-obstacles.ts';
import { urisBehindFences } from '../fences/find-fenced-instance.ts';
import { ownPaths } from '../fences/parking.ts';
import { generationStampName } from '../record/generation-stamp.ts';

interface Where {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
}

/**
 * Describes the problem; null if the instance's first directory has files. Every family writes
 * there when an instance is created, and so does braft when it opens a log. Fences are followed.
 */
export async function missingStorage(where: Where, uris: InstanceUris): Promise<string | null> {
  const behind = await urisBehindFences(where, uris);
  const [path] = ownPaths(where.families, behind ?? uris);
  if (path === undefined || (await hasFiles(where.files, path))) return null;
  return `${path} is missing or empty`;
}

/**
 * As {@link missingStorage}, for a directory of term and vote that may be on a disk of its own. A
 * process that finds none there starts without its vote. A directory beside the log is not
 * required, because a program may create it only with its first vote.
 */
export async function missingVote(where: Where, uris: InstanceUris): Promise<string | null> {
  const places = where.families.familyOf(uris).places(uris);
  const path = places.find(({ role, shared }) => role === 'meta' && !shared)?.path;
  if (path === undefined || dirname(path) === dirname(places[0]?.path ?? '')) return null;
  const isThere = (await where.files.stat(await realLocation(where.files, path))) !== null;
  return isThere ? null : `${path} is missing`;
}

/** Whether the path is, or links to, a directory with more than a stamp in it. */
export async function hasFiles(files: FileLayer, path: string): Promise<boolean> {
  const real = await realLocation(files, path);
  if ((await files.stat(real))?.kind !== 'directory') return false;
  const isData = (name: string) =>
    !['lost+found', generationStampName, timeFormatName].includes(name);
  return (await files.list(real)).some(isData);
}

/** With links resolved; the path itself if a link leads to a disk that is not mounted. */
export async function realLocation(files: FileLayer, path: string): Promise<string> {
  try {
    return await resolveExisting(files, path);
  } catch (error) {
    if (isErrno(error, 'ENOENT')) return path;
    throw error;
  }
}
