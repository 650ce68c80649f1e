/** A snapshot that was prepared under a tag, and that a later opening may publish (DUAL-7). */
import { join } from 'node:path';

import { hasCode, QuorumshiftError } from '../../../../core/errors.ts';
import type { SnapshotFile } from '../../../contracts.ts';
import { readSealed, writeSealed } from '../../../files/checksummed-json.ts';
import type { FileLayer } from '../../../files/file-layer.ts';
import {
  absentNames,
  readAuxiliary,
  readTable,
  snapshotTagName,
  tableFiles,
  temporaryName,
  type StoredSnapshot,
} from './snapshot-directory.ts';
import { measureFiles } from './snapshot-files.ts';

const snapshotTagFormat = 'quorumshift-snapshot-prepared/1';

/** Everything else in the tree must be durable first. */
export function writeSnapshotTag(files: FileLayer, directory: string, tag: string): Promise<void> {
  const sealed = { format: snapshotTagFormat, value: tag };
  return writeSealed(files, join(directory, snapshotTagName), sealed);
}

/** A snapshot as it was prepared, with its files as they were measured. */
export interface TaggedSnapshot extends StoredSnapshot {
  readonly tag: string;
  readonly measured: readonly SnapshotFile[];
}

/** What `temp` holds, if it was prepared under a tag; null if it is incomplete. */
export async function findPrepared(
  files: FileLayer,
  directory: string,
): Promise<TaggedSnapshot | null> {
  const path = join(directory, temporaryName);
  try {
    const tag = await readSealed(files, join(path, snapshotTagName), snapshotTagFormat);
    const table = tag === null ? null : await readTable(files, path);
    if (typeof tag !== 'string' || table === null || table instanceof QuorumshiftError) return null;
    const meta = { ...table.meta, auxiliary: await readAuxiliary(files, path) };
    const listed = tableFiles(table);
    const stored = { path, meta, files: listed, absent: await absentNames(files, path, listed) };
    return { ...stored, tag, measured: await measureFiles(files, stored) };
  } catch (error) {
    // It was being removed.
    if (hasCode(error, 'data.corrupt') || hasCode(error, 'snapshot.file-missing')) return null;
    throw error;
  }
}
