/** Finds the snapshots from which no server starts, and which no copy carries. */
import { join } from 'node:path';

import type { DroppedSnapshot } from '../../../contracts.ts';
import { statsBelow } from '../../../files/disk-usage.ts';
import type { FileLayer } from '../../../files/file-layer.ts';
import { namesIn } from '../../../side-files.ts';
import { isForeignDirectory } from './stray-files.ts';

/** A server that is writing a snapshot changes its file more often. */
const idleMs = 60_000;

/** @param complete the names of the readable snapshots, newest first */
export async function droppedSnapshots(
  files: FileLayer,
  directory: string,
  complete: readonly string[],
): Promise<DroppedSnapshot[]> {
  const dropped: DroppedSnapshot[] = [];
  for (const name of await namesIn(files, directory)) {
    const path = join(directory, name);
    if (name === complete[0] || (await files.stat(path))?.kind !== 'directory') continue;
    if (complete.includes(name)) dropped.push({ path, kind: 'older' });
    else if (name.endsWith('.tmp') || !(await isForeignDirectory(files, path)))
      dropped.push({ path, kind: (await isIdle(files, path)) ? 'abandoned' : 'unfinished' });
  }
  return dropped;
}

async function isIdle(files: FileLayer, path: string): Promise<boolean> {
  for await (const { kind, modifiedNs = 0n } of statsBelow(files, [path]))
    if (kind === 'file' && Number(modifiedNs) / 1e6 > Date.now() - idleMs) return false;
  return true;
}
