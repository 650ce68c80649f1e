/** Reads and writes the directory of one snapshot: `state.bin` and `meta.json`. */
import { dirname, join } from 'node:path';

import { fail } from '../../../../core/errors.ts';
import { ownMemory } from '../../../bulk/buffer-pool.ts';
import { prefetch } from '../../../bulk/prefetch.ts';
import type {
  PreparedSnapshot,
  SnapshotFile,
  SnapshotReader,
  SnapshotWriter,
} from '../../../contracts.ts';
import {
  isErrno,
  readWhole,
  removeTree,
  writeDurably,
  writeSynced,
} from '../../../files/durable-files.ts';
import type { FileHandle, FileLayer } from '../../../files/file-layer.ts';
import { fillFile } from '../../../snapshots/fill-file.ts';
import { readAt } from '../../../files/read-at.ts';
import { Crc64 } from './crc64.ts';
import {
  canonicalMeta,
  metaJson,
  parseMetaJson,
  type SnapshotFields,
  type StoredSnapshot,
} from './snapshot-meta.ts';

export const stateName = 'state.bin';
/** In a prepared snapshot that outlives its opening (DUAL-7). */
export const tagName = 'quorumshift-tag';
export const metaName = 'meta.json';

const pieceBytes = 1024 * 1024;
const maxMetaBytes = 1024 * 1024;

/** Reads a stored snapshot's description. Null if its `meta.json` is missing or unreadable. */
export async function readStored(files: FileLayer, path: string): Promise<StoredSnapshot | null> {
  const json = await readWhole(files, join(path, metaName), maxMetaBytes);
  return json && parseMetaJson(json);
}

export function filesOf({ bytes }: StoredSnapshot): SnapshotFile[] {
  return [{ path: stateName, bytes, userMeta: null }];
}

/** Checks that a snapshot's file exists and has its size. @throws `data.corrupt` */
export async function requireState(
  files: FileLayer,
  path: string,
  stored: StoredSnapshot,
): Promise<void> {
  const file = join(path, stateName);
  const found = await files.stat(file);
  if (found?.kind === 'other' || found?.bytes === stored.bytes) return;
  const reason = found === null ? 'it is missing' : `its size is not that in ${metaName}`;
  throw fail('data.corrupt', { file, offset: 0, reason });
}

/**
 * Opens a snapshot's state file. The reader holds the file open, so the snapshot may be removed
 * meanwhile.
 */
export async function openState(
  files: FileLayer,
  { path, stored, instance }: { path: string; stored: StoredSnapshot; instance: string },
): Promise<SnapshotReader> {
  const file = join(path, stateName);
  const handle = await files.open(file, 'read').catch((error: unknown) => {
    throw isErrno(error, 'ENOENT')
      ? fail('snapshot.file-missing', { instance, path: file })
      : error;
  });
  let isOpen = true;
  return {
    meta: canonicalMeta(stored),
    files: filesOf(stored),
    treePath: null,
    async *read(name) {
      if (name !== stateName) throw fail('snapshot.file-missing', { instance, path: name });
      yield* prefetch(checkedPieces(handle, { file, stored }));
    },
    origin: () => ({ path: file, crc64: stored.crc }),
    close: async () => {
      if (!isOpen) return;
      isOpen = false;
      await handle.close();
    },
  };
}

/**
 * Yields the file's pieces, and fails on a wrong checksum. The library would fall back to an older
 * snapshot, which the log may no longer reach.
 */
async function* checkedPieces(
  handle: FileHandle,
  { file, stored }: { file: string; stored: StoredSnapshot },
): AsyncGenerator<Buffer> {
  const damaged = (reason: string) => fail('data.corrupt', { file, offset: 0, reason });
  if ((await handle.size()) !== stored.bytes) throw damaged(`its size is not that in ${metaName}`);
  const crc = new Crc64();
  let at = 0;
  do {
    const length = Math.min(pieceBytes, stored.bytes - at);
    const piece = await readAt(handle, ownMemory(length), at);
    crc.add(piece);
    at += length;
    // The last piece counts only with the whole file's checksum.
    if (at === stored.bytes && crc.text() !== stored.crc) {
      throw damaged(`it does not match the checksum in ${metaName}`);
    }
    if (length > 0) yield piece;
  } while (at < stored.bytes);
}

/** Fills the empty directory `path`. `prepared` makes the handle of the durable result. */
export function stateWriter(
  files: FileLayer,
  options: {
    readonly family: string;
    readonly path: string;
    readonly fields: SnapshotFields;
    readonly prepared: (stored: StoredSnapshot, tag: string) => PreparedSnapshot;
  },
): SnapshotWriter {
  const { family, path, fields } = options;
  const beyond = (actual: string) =>
    fail('limit.exceeded', { family, what: 'a snapshot', limit: `one file, ${stateName}`, actual });
  let stored: StoredSnapshot | null = null;
  return {
    file: async (file, pieces, origin) => {
      if (file.path !== stateName || stored !== null) throw beyond(`it has "${file.path}"`);
      if (file.userMeta !== null) throw beyond('it has user metadata');
      const handle = await files.open(join(path, stateName), 'create');
      try {
        const crc = new Crc64();
        const seen = (piece: Uint8Array) => origin?.crc64 ?? crc.add(piece);
        const bytes = await fillFile(handle, pieces, { origin, seen });
        stored = { ...fields, bytes, crc: origin?.crc64 ?? crc.text() };
      } finally {
        await handle.close();
      }
    },
    prepare: async (tag = '') => {
      if (stored === null) throw beyond('it has none');
      await writeSynced(files, join(path, metaName), metaJson(stored));
      await files.syncDirectory(path);
      // Written last, so that everything is durable where it is found.
      if (tag !== '') await writeDurably(files, join(path, tagName), Buffer.from(tag));
      await files.syncDirectory(dirname(path));
      return options.prepared(stored, tag);
    },
    abort: () => removeTree(files, path),
  };
}
