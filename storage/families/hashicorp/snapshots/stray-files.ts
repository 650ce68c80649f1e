/** Finds what hashicorp/raft's file snapshot store has not written in its `snapshots` directory. */
import { basename, join } from 'node:path';

import type { StrayFile } from '../../../contracts.ts';
import type { FileLayer } from '../../../files/file-layer.ts';
import { namesIn } from '../../../side-files.ts';
import { metaName, stateName, tagName } from './state-file.ts';

const snapshotNames = [metaName, stateName, tagName];

/**
 * Lists the files among the snapshots that no copy carries. An empty file does not count, because
 * the library creates one to test its permissions.
 */
export async function straysAmongSnapshots(
  files: FileLayer,
  directory: string,
): Promise<StrayFile[]> {
  const strays: StrayFile[] = [];
  for (const name of await namesIn(files, directory)) {
    for (const path of await unknownPaths(files, join(directory, name))) {
      const stat = await files.stat(path);
      if (stat === null || (stat.kind === 'file' && stat.bytes === 0)) continue;
      strays.push({ path, reason: 'is no part of a snapshot, and no copy would carry it' });
    }
  }
  return strays;
}

/** Whether it has files, but neither the name nor a file of a snapshot. */
export async function isForeignDirectory(files: FileLayer, path: string): Promise<boolean> {
  if (/^\d+-\d+-\d+$/.test(basename(path))) return false;
  const names = await namesIn(files, path);
  return names.length > 0 && !names.some((name) => snapshotNames.includes(name));
}

/**
 * Lists the unknown files in one snapshot. An unfinished snapshot may hold anything, and so may
 * Vault's, which has no `meta.json`.
 */
async function unknownPaths(files: FileLayer, path: string): Promise<string[]> {
  const stat = await files.stat(path);
  if (stat === null) return [];
  if (stat.kind !== 'directory') return [path];
  if (path.endsWith('.tmp')) return [];
  if (await isForeignDirectory(files, path)) return [path];
  const names = await namesIn(files, path);
  if (!names.includes(metaName)) return [];
  return names.filter((name) => !snapshotNames.includes(name)).map((name) => join(path, name));
}
