/**
 * The files that a program keeps in an instance's directory, besides its Raft state. A side file is
 * carried as auxiliary data. A stray file is one that no copy would carry (CUT-23).
 */
import { join } from 'node:path';

import { fail } from '../core/errors.ts';
import type { RaftMeta, SideFiles, StrayFile } from './contracts.ts';
import { isErrno } from './files/durable-files.ts';
import type { FileLayer } from './files/file-layer.ts';

/** Begins the auxiliary key of a side file. */
export const sideFilePrefix = 'quorumshift/file/';

export function sideFilesOf({ auxiliary }: RaftMeta): SideFiles {
  const found = [...auxiliary].filter(([key]) => key.startsWith(sideFilePrefix));
  return new Map(
    found.map(([key, bytes]) => [key.slice(sideFilePrefix.length), Buffer.from(bytes)]),
  );
}

/** The same metadata with exactly these side files. */
export function withSideFiles(meta: RaftMeta, sideFiles: SideFiles): RaftMeta {
  const auxiliary = new Map([...meta.auxiliary].filter(([key]) => !key.startsWith(sideFilePrefix)));
  for (const [name, bytes] of sideFiles) auxiliary.set(sideFilePrefix + name, bytes);
  return { ...meta, auxiliary };
}

/** Compares two versions of a file. Undefined stands for a missing file. */
export function isSameContent(a: Buffer | undefined, b: Buffer | undefined): boolean {
  return a === undefined || b === undefined ? a === b : a.equals(b);
}

/**
 * Checks that there are no stray files.
 * @throws `instance.stray-file` for the first of them
 */
export function refuseStrays(instance: string, [stray]: readonly StrayFile[]): void {
  if (stray !== undefined) throw fail('instance.stray-file', { instance, ...stray });
}

/** The sorted names in a directory; none if no directory is there. */
export async function namesIn(files: FileLayer, directory: string): Promise<string[]> {
  try {
    return (await files.list(directory)).toSorted();
  } catch (error) {
    if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return [];
    throw error;
  }
}

/** Finds everything in a directory that is not known, not Quorumshift's, and no empty directory. */
export async function straysIn(
  files: FileLayer,
  directory: string,
  isKnown: (name: string) => boolean,
): Promise<StrayFile[]> {
  const strays: StrayFile[] = [];
  for (const name of await namesIn(files, directory)) {
    if (isKnown(name) || /(^|\.)quorumshift[-_]/.test(name)) continue;
    const path = join(directory, name);
    const kind = (await files.stat(path))?.kind;
    if (kind === undefined || (kind === 'directory' && (await namesIn(files, path)).length === 0))
      continue;
    strays.push({ path, reason: 'is no part of the Raft state, and no copy would carry it' });
  }
  return strays;
}
