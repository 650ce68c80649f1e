/** Looks at the latest snapshot while braft may be running on it. Changes nothing. */
import { join } from 'node:path';

import type { SnapshotSurvey } from '../../../contracts.ts';
import type { FileLayer } from '../../../files/file-layer.ts';
import { hasContent } from '../../../snapshots/snapshot-path.ts';
import { findSnapshots, snapshotTableName, type StoredSnapshot } from './snapshot-directory.ts';
import { measureTree } from './snapshot-files.ts';

/** Starts again if braft replaces the snapshot meanwhile. */
export async function surveySnapshot(
  files: FileLayer,
  directory: string | null,
): Promise<SnapshotSurvey | null> {
  if (directory === null) return null;
  let { current } = await findSnapshots(files, directory);
  while (current !== null) {
    const { path } = current;
    const [found] = await Promise.allSettled([survey(files, current)]);
    ({ current } = await findSnapshots(files, directory));
    if (current?.path !== path) continue;
    if (found.status === 'rejected') throw found.reason;
    return found.value;
  }
  return null;
}

/**
 * A file is still being written if a process has it open for writing, or if it has another name and
 * was changed after the table, which is written last. The kernel does not report the first to every
 * user, and the second does not show while the service is idle.
 */
async function survey(files: FileLayer, snapshot: StoredSnapshot): Promise<SnapshotSurvey> {
  const tree = await measureTree(files, snapshot);
  const savedNs = (await files.stat(join(snapshot.path, snapshotTableName)))?.modifiedNs ?? 0n;
  const changing: string[] = [];
  for (const { path } of tree.files.filter(hasContent)) {
    const full = join(snapshot.path, path);
    const real = await files.realPath(full);
    const { links = 1, modifiedNs = 0n } = (await files.stat(real)) ?? {};
    const isShared = links > 1 || (await files.stat(full))?.kind === 'other';
    const isChanged = isShared && modifiedNs > savedNs;
    if (isChanged || (await files.writerOf?.(real))) changing.push(path);
  }
  return { ...tree, changing };
}
