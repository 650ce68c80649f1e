import { expect, test } from 'vitest';

import { createLocalFamily } from '../../../../storage/families/local/family.ts';
import type { FileLayer } from '../../../../storage/files/file-layer.ts';
import { appendOf } from '../../../../storage/testing/conformance-env.ts';
import { CrashFileLayer } from '../../../../storage/testing/crash-file-layer.ts';
import { applyToInstance } from '../../../../storage/testing/state-model.ts';

const family = createLocalFamily({ maxSegmentBytes: 400 });
const uris = family.expand('local:///data/a');

/** Others do something just before the open segment is opened for reading the `nth` time. */
function interrupted(disk: FileLayer, nth: number, others: () => Promise<void>): FileLayer {
  let opened = 0;
  return {
    open: async (path, mode, how) => {
      if (mode === 'read' && path.includes('inprogress')) {
        opened += 1;
        if (opened === nth) await others();
      }
      return disk.open(path, mode, how);
    },
    list: (path) => disk.list(path),
    stat: (path) => disk.stat(path),
    makeDirectory: (path) => disk.makeDirectory(path),
    removeFile: (path) => disk.removeFile(path),
    removeDirectory: (path) => disk.removeDirectory(path),
    rename: (from, to) => disk.rename(from, to),
    exchange: (a, b) => disk.exchange(a, b),
    syncDirectory: (path) => disk.syncDirectory(path),
    lock: (path, kind) => disk.lock(path, kind),
    realPath: (path) => disk.realPath(path),
  };
}

test.each([
  ['its records are counted', 1, 40n],
  ['its last entry is read', 2, 3n],
])(
  'a log whose writer closes a segment just before %s is read all the same',
  async (_, nth, lastIndex) => {
    const disk = new CrashFileLayer(1);
    const writer = await family.open(uris, 'create', { files: disk });
    await applyToInstance(writer, appendOf(0n, 3));
    let isClosed = false;
    const files = interrupted(disk, nth, async () => {
      await applyToInstance(writer, appendOf(3n, 37));
      isClosed = true;
    });
    expect(await family.stateOnDisk?.(uris, { files })).toMatchObject({ lastIndex, lastTerm: 1n });
    expect(isClosed).toBe(true);
    await writer.close();
  },
);
