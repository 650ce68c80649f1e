/** Format 7: `snapshots/` is a snapshot directory of braft (engines/process-layout.ts). */
import { dirname, join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import type { ProcessLayout, SnapshotsPlace } from '../../engines/process-layout.ts';
import { makeDirectories, removeTree } from '../../files/durable-files.ts';
import { pathsThatAre } from '../../snapshots/snapshot-listing.ts';
import type { SnapshotRecord } from '../../snapshots/snapshot-record.ts';
import {
  findSnapshots,
  requireVisible,
  snapshotName,
} from '../local/snapshots/snapshot-directory.ts';
import { listedFiles, measureFiles } from '../local/snapshots/snapshot-files.ts';
import { SnapshotStore } from '../local/snapshots/snapshot-store.ts';
import { LocalSnapshotWriter } from '../local/snapshots/snapshot-writer.ts';

export const braftLayout: ProcessLayout = {
  version: '7',

  async describe(place, record) {
    const { meta } = record;
    if (meta.lastIncludedIndex < 1n) {
      const [what, actual] = ["a snapshot's last included index", meta.lastIncludedIndex];
      throw fail('limit.exceeded', { family: 'local', what, limit: 'at least 1', actual });
    }
    const { files } = place;
    const { tree } = pathsOf(place, record);
    const writer = new LocalSnapshotWriter({ files, path: tree, meta, isCurrent: () => true });
    for (const file of record.files) writer.adopt(file);
    // From now on the directory says what the snapshot is, so it must agree with the record.
    const found = await measureFiles(files, await writer.prepare(null));
    const sizes = new Map(found.map(({ path, bytes }) => [path, bytes]));
    const lost = record.files.find(({ path, bytes }) => sizes.get(path) !== bytes);
    if (lost !== undefined)
      throw fail('snapshot.file-missing', { instance: tree, path: lost.path });
  },

  async move(place, record) {
    const { files, directory } = place;
    const { tree, moved } = pathsOf(place, record);
    if ((await files.stat(moved)) === null) await files.rename(tree, moved);
    await files.syncDirectory(directory);
    // A rename is durable only once both of its directories are synced.
    if ((await files.stat(dirname(tree))) !== null) await files.syncDirectory(dirname(tree));
    await removeTree(files, dirname(tree));
    await files.syncDirectory(directory);
  },

  async open(place, { readOnly, moving }) {
    const { files, directory } = place;
    const found = await findSnapshots(files, directory);
    requireVisible(directory, found);
    if (!readOnly) {
      await makeDirectories(files, directory);
      return SnapshotStore.repaired(files, directory);
    }
    const unmoved = moving && {
      path: pathsOf(place, moving).tree,
      meta: moving.meta,
      files: listedFiles(moving.files),
      absent: new Set(pathsThatAre('absent', moving.files)),
    };
    return new SnapshotStore({ ...place, current: found.current ?? unmoved });
  },
};

function pathsOf({ directory }: SnapshotsPlace, { id, meta }: SnapshotRecord) {
  return {
    tree: join(directory, String(id), 'tree'),
    moved: join(directory, snapshotName(meta.lastIncludedIndex)),
  };
}
