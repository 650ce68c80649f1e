/**
 * The files of a snapshot: what its table lists, and what else is in its directory. braft lets a
 * service list any name, also that of a directory or of nothing, and leave out what it has written.
 *
 * A symbolic link is followed if the table leads to it or through it, as braft would follow it.
 * Any other link may point at live data or out of the replica, and is not guessed at.
 */
import { join } from 'node:path';

import { fail, hasCode } from '../../../../core/errors.ts';
import type { SnapshotFile, SnapshotFileName, SnapshotSurvey } from '../../../contracts.ts';
import { isErrno } from '../../../files/durable-files.ts';
import type { FileLayer, FileStat } from '../../../files/file-layer.ts';
import { namesText } from '../../../snapshots/snapshot-listing.ts';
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

export type MeasuredTree = Pick<SnapshotSurvey, 'files' | 'unsupported'>;

/** @throws `snapshot.file-missing`, `snapshot.invalid-path` */
export function measureTree(files: FileLayer, snapshot: StoredSnapshot): Promise<MeasuredTree> {
  return new TreeWalk(files, snapshot).measure();
}

/** The files of {@link measureTree}. */
export async function measureFiles(
  files: FileLayer,
  snapshot: StoredSnapshot,
): Promise<SnapshotFile[]> {
  return [...(await measureTree(files, snapshot)).files];
}

class TreeWalk {
  readonly #files: FileLayer;
  readonly #snapshot: StoredSnapshot;
  readonly #found: SnapshotFile[] = [];
  readonly #unsupported: string[] = [];
  /** Paths of the listed names that are on disk, and the directories above them. */
  readonly #listed = new Set<string>();
  readonly #parents = new Set<string>();

  constructor(files: FileLayer, snapshot: StoredSnapshot) {
    this.#files = files;
    this.#snapshot = snapshot;
  }

  async measure(): Promise<MeasuredTree> {
    const directories: string[] = [];
    for (const file of this.#snapshot.files) {
      if (await this.#addListed(file)) directories.push(file.path);
    }
    for (const path of directories) await this.#addParts(path);
    await this.#addUnlisted('');
    return { files: this.#found.toSorted(byPathBytes), unsupported: this.#unsupported.toSorted() };
  }

  /** @returns whether it is a directory */
  async #addListed({ path, userMeta }: ListedFile): Promise<boolean> {
    const reason = localPathProblem(path);
    if (reason !== null) throw fail('snapshot.invalid-path', { path, reason });
    const stat = await this.#followed(path);
    if (stat === null) {
      const { path: instance, absent } = this.#snapshot;
      if (absent?.has(path) !== true) throw fail('snapshot.file-missing', { instance, path });
      this.#found.push({ path, userMeta, bytes: 0, listing: 'absent' });
      return false;
    }
    const place = placeInTree(path);
    this.#listed.add(place);
    for (const parent of parentsOf(place)) this.#parents.add(parent);
    return this.#add({ path, userMeta }, stat);
  }

  /** Everything in a listed directory, except for what is listed by itself. */
  async #addParts(directory: string): Promise<void> {
    for (const path of await this.#pathsIn(directory)) {
      if (this.#listed.has(placeInTree(path))) continue;
      const isDirectory = this.#add({ path, userMeta: null }, await this.#followed(path));
      if (isDirectory) await this.#addParts(path);
    }
  }

  async #addUnlisted(directory: string): Promise<void> {
    for (const path of await this.#pathsIn(directory)) {
      if (this.#listed.has(path)) continue;
      if (this.#parents.has(path)) {
        await this.#addUnlisted(path);
        continue;
      }
      const stat = await this.#files.stat(join(this.#snapshot.path, path));
      const before = this.#found.length;
      if (stat?.kind === 'directory') await this.#addUnlisted(path);
      // The files in a directory imply it.
      if (this.#found.length > before) continue;
      this.#add({ path, userMeta: null, listing: 'unlisted' }, stat);
    }
  }

  /** @returns whether it is a directory */
  #add(file: SnapshotFileName, stat: FileStat | null): boolean {
    if (stat?.kind === 'file') this.#found.push({ ...file, bytes: stat.bytes });
    else if (stat?.kind !== 'directory') this.#refuse(file.path, 'a symbolic link or special file');
    else this.#found.push({ ...file, path: `${file.path}/`, bytes: 0 });
    return stat?.kind === 'directory';
  }

  /** Those that can be stored. */
  async #pathsIn(directory: string): Promise<string[]> {
    const paths = new Set<string>();
    for (const name of await this.#files.list(join(this.#snapshot.path, directory))) {
      if (directory === '' && isOwnName(name)) continue;
      const path = directory === '' ? name : `${directory}/${name}`;
      // Node replaces bytes that are not UTF-8, and the result names nothing, or another file.
      const isGarbled =
        name.includes('\uFFFD') &&
        (paths.has(path) || (await this.#files.stat(join(this.#snapshot.path, path))) === null);
      const problem = isGarbled ? 'its name is not UTF-8' : localPathProblem(`${path}/`);
      if (problem === null) paths.add(path);
      else this.#refuse(path, problem);
    }
    return [...paths];
  }

  #refuse(path: string, reason: string): void {
    this.#unsupported.push(`${join(this.#snapshot.path, path)} (${reason})`);
  }

  #followed(path: string): Promise<FileStat | null> {
    return followedStat(this.#files, join(this.#snapshot.path, path)).catch((error: unknown) => {
      if (['ENOENT', 'ENOTDIR', 'ELOOP'].some((code) => isErrno(error, code))) return null;
      throw error;
    });
  }
}

/** The inverse: what the table lists of the files that were written, in its order. */
export function listedFiles(written: readonly SnapshotFileName[]): ListedFile[] {
  const isDirectory = ({ path, listing }: SnapshotFileName) =>
    listing === undefined && isDirectoryPath(path);
  const directories = new Set(written.filter(isDirectory).map(({ path }) => placeInTree(path)));
  const isPart = ({ path, userMeta }: SnapshotFileName) =>
    userMeta === null && parentsOf(placeInTree(path)).some((parent) => directories.has(parent));
  return written
    .filter((file) => (file.listing === undefined ? !isPart(file) : file.listing === 'absent'))
    .map((file) => ({
      path: isDirectory(file) ? file.path.slice(0, -1) : file.path,
      userMeta: file.userMeta,
    }))
    .toSorted(byPathBytes);
}

/** Names the absent files, which may have been lost, and what cannot be stored. */
export async function unlistedWarning(
  files: FileLayer,
  snapshot: StoredSnapshot,
): Promise<string[]> {
  const { path, absent = [] } = snapshot;
  const missing = [...absent];
  const { unsupported } = await measureTree(files, snapshot).catch((error: unknown) => {
    // The code that opens the snapshot reports these errors.
    const isRefusal =
      hasCode(error, 'snapshot.file-missing') || hasCode(error, 'snapshot.invalid-path');
    if (isRefusal) return { unsupported: [] };
    throw error;
  });
  return [
    ...(missing.length > 0 ? [`${path} lists files that it lacks (${namesText(missing)})`] : []),
    ...(unsupported.length > 0 ? [`no family can store ${namesText(unsupported)}`] : []),
  ];
}
