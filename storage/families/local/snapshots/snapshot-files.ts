/**
 * The files of a snapshot: what its table lists, and what lies in the directory. braft lets a
 * service list any name, also that of a directory, and leave out what it has written.
 */
import { join } from 'node:path';

import { fail } from '../../../../core/errors.ts';
import type { SnapshotFile } from '../../../contracts.ts';
import { isErrno } from '../../../files/durable-files.ts';
import type { FileLayer } from '../../../files/file-layer.ts';
import {
  byPathBytes,
  isDirectoryPath,
  parentsOf,
  placeInTree,
} from '../../../snapshots/snapshot-path.ts';
import { followedStat } from '../path-state.ts';
import {
  isOwnName,
  localPathProblem,
  type ListedFile,
  type StoredSnapshot,
} from './snapshot-directory.ts';

/**
 * The listed files with their sizes; of a directory, all that lies in it.
 * @throws `snapshot.file-missing`, `snapshot.invalid-path`
 */
export async function measureFiles(
  files: FileLayer,
  snapshot: StoredSnapshot,
): Promise<SnapshotFile[]> {
  const listed = new Set(snapshot.files.map(({ path }) => placeInTree(path)));
  const measured: SnapshotFile[] = [];
  const measure = async ({ path, userMeta }: ListedFile): Promise<void> => {
    const reason = localPathProblem(path);
    if (reason !== null) throw fail('snapshot.invalid-path', { path, reason });
    // Links among them are followed, as by braft; one that leads nowhere is absent.
    const stat = await followedStat(files, join(snapshot.path, path)).catch(nullIfAbsent);
    if (stat?.kind === 'file') {
      measured.push({ path, userMeta, bytes: stat.bytes });
      return;
    }
    if (stat?.kind !== 'directory') {
      throw fail('snapshot.file-missing', { instance: snapshot.path, path });
    }
    measured.push({ path: `${path}/`, userMeta, bytes: 0 });
    for (const name of await files.list(join(snapshot.path, path))) {
      const inside = `${path}/${name}`;
      if (!listed.has(placeInTree(inside))) await measure({ path: inside, userMeta: null });
    }
  };
  for (const file of snapshot.files) await measure(file);
  return measured.toSorted(byPathBytes);
}

function nullIfAbsent(error: unknown): null {
  if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return null;
  throw error;
}

/** The inverse: what the table lists of the files that were written, in its order. */
export function listedFiles(written: readonly ListedFile[]): ListedFile[] {
  const directories = new Set(
    written.flatMap(({ path }) => (isDirectoryPath(path) ? [placeInTree(path)] : [])),
  );
  const isPart = ({ path, userMeta }: ListedFile) =>
    userMeta === null && parentsOf(placeInTree(path)).some((parent) => directories.has(parent));
  return written
    .filter((file) => !isPart(file))
    .map((file) => (isDirectoryPath(file.path) ? { ...file, path: file.path.slice(0, -1) } : file))
    .toSorted(byPathBytes);
}

/** So many files are named; the others are counted. */
const namesTold = 5;

/** In words; empty where all that lies there is part of the snapshot. */
export async function unlistedWarning(
  files: FileLayer,
  snapshot: StoredSnapshot,
): Promise<string[]> {
  const names = await unlistedFiles(files, snapshot);
  if (names.length === 0) return [];
  const rest = names.length > namesTold ? ` and ${names.length - namesTold} more` : '';
  const told = names.slice(0, namesTold).join(', ');
  return [`${snapshot.path} does not list ${told}${rest}, so that is not part of the snapshot`];
}

/**
 * What lies in the snapshot's directory and is not part of it: braft sends it to no follower. A
 * directory stands for all that is in it.
 */
async function unlistedFiles(files: FileLayer, snapshot: StoredSnapshot): Promise<string[]> {
  const listed = new Set(snapshot.files.map(({ path }) => placeInTree(path)));
  const parents = new Set([...listed].flatMap(parentsOf));
  const found: string[] = [];
  const look = async (directory: string): Promise<void> => {
    for (const name of await files.list(join(snapshot.path, directory))) {
      const place = directory === '' ? name : `${directory}/${name}`;
      if (parents.has(place) && !listed.has(place)) await look(place);
      else if (!listed.has(place) && !(directory === '' && isOwnName(name))) found.push(place);
    }
  };
  await look('');
  return found.toSorted();
}
