/**
 * What a snapshot directory holds. braft treats every name that begins with `snapshot_<number>` as
 * a snapshot, and the largest number as the current one; a snapshot is written in `temp`. A tree
 * that a reader still has open after it was replaced waits under a Quorumshift name that braft
 * ignores.
 */
import { isUtf8 } from 'node:buffer';
import { join } from 'node:path';

import { fail, QuorumshiftError } from '../../../../core/errors.ts';
import type { Auxiliary, SnapshotMeta } from '../../../contracts.ts';
import {
  auxiliaryFromJson,
  readSealed,
  type AuxiliaryJson,
} from '../../../files/checksummed-json.ts';
import type { FileLayer } from '../../../files/file-layer.ts';
import { placeInTree, snapshotPathFault } from '../../../snapshots/snapshot-path.ts';
import { decodeSnapshotTable, type SnapshotTable } from '../format/messages.ts';
import { indexReader, paddedIndex } from '../format/padded-index.ts';
import { findProtobufFile } from '../format/protobuf-file.ts';
import { isDirectory } from '../path-state.ts';

export const snapshotTableName = '__raft_snapshot_meta';
export const temporaryName = 'temp';
export const retiredPrefix = 'quorumshift-retired-';
/** Auxiliary of a snapshot, not listed in its table. */
export const snapshotAuxiliaryName = '__quorumshift_aux';
export const snapshotAuxiliaryFormat = 'quorumshift-snapshot-aux/1';
/** Tag under which a snapshot was prepared, written last; not listed in its table either. */
export const snapshotTagName = '__quorumshift_prepared';

/** The listed names that were written as absent, if there are any; not listed in its table. */
export const snapshotAbsentName = '__quorumshift_absent';
export const snapshotAbsentFormat = 'quorumshift-snapshot-absent/1';

/** A table lists each file with its metadata; a million files have some hundred MB. */
const maxTableBytes = 1024 * 1024 * 1024;

export function snapshotName(index: bigint): string {
  return `snapshot_${paddedIndex(index)}`;
}

const readName = indexReader('snapshot_%');

/** The index that braft reads from the name; null when it is not a snapshot's name. */
export function snapshotIndex(name: string): bigint | null {
  return readName(name)?.[0] ?? null;
}

/** Names of the family's own at the top of a snapshot's tree. */
const ownNames = [
  snapshotTableName,
  snapshotAuxiliaryName,
  snapshotTagName,
  snapshotAbsentName,
].flatMap((n) => [n, `${n}.tmp`]);

export function isOwnName(name: string): boolean {
  return ownNames.includes(name);
}

/** FAM-10: what is wrong with the path of a snapshot's file, as text; null when it fits. */
export function localPathProblem(path: string): string | null {
  const own = isOwnName(placeInTree(path).split('/')[0] ?? '');
  return own ? 'the name is used by the storage itself' : snapshotPathFault(path);
}

/** `path` is the name that the service gave, also of a directory. */
export interface ListedFile {
  readonly path: string;
  readonly userMeta: Uint8Array | null;
}

/** A snapshot as stored on disk. */
export interface StoredSnapshot {
  readonly path: string;
  readonly meta: SnapshotMeta;
  /** As its table lists them. */
  readonly files: readonly ListedFile[];
  /** The listed names that need not be on disk. Any other that is missing was lost. */
  readonly absent?: ReadonlySet<string>;
}

export interface FoundSnapshots {
  readonly current: StoredSnapshot | null;
  /** Every name that braft treats as a snapshot. */
  readonly names: readonly string[];
  readonly warnings: readonly string[];
  /**
   * Why the newest cannot be loaded, so that braft's storage opens but its node does not start.
   * Null if it can be loaded, or if braft sees none.
   */
  readonly fault: QuorumshiftError | null;
}

/** The snapshot that braft would open; changes nothing. */
export async function findSnapshots(files: FileLayer, directory: string): Promise<FoundSnapshots> {
  const present = await isDirectory(files, directory);
  if (!present) return { current: null, names: [], warnings: [], fault: null };
  const names = (await files.list(directory)).filter((name) => snapshotIndex(name) !== null);
  const newest = names.map((name) => snapshotIndex(name) ?? 0n).reduce(larger, 0n);
  if (newest <= 0n) return { current: null, names, warnings: [], fault: null };
  const path = join(directory, snapshotName(newest));
  const table = await readTable(files, path);
  if (table === null) {
    const warning = `${path} has no readable ${snapshotTableName}, so braft sees no snapshot`;
    return { current: null, names, warnings: [warning], fault: null };
  }
  if (table instanceof QuorumshiftError) {
    const warning = `${table.message}, so a node cannot load its snapshot and does not start`;
    return { current: null, names, warnings: [warning], fault: table };
  }
  const auxiliary = await readAuxiliary(files, path);
  const listed = tableFiles(table);
  const absent = await absentNames(files, path, listed);
  const current = { path, meta: { ...table.meta, auxiliary }, files: listed, absent };
  return { current, names, warnings: indexWarning(path, newest, current.meta), fault: null };
}

/** @throws `data.corrupt` if there is a snapshot that braft would not see, or not load */
export function requireVisible(directory: string, found: FoundSnapshots): void {
  const { current, warnings, fault } = found;
  if (fault !== null) throw fault;
  const [reason] = warnings;
  if (current !== null || reason === undefined) return;
  throw fail('data.corrupt', { file: directory, offset: 0, reason });
}

function larger(a: bigint, b: bigint): bigint {
  return a > b ? a : b;
}

function indexWarning(path: string, named: bigint, meta: SnapshotMeta): string[] {
  if (meta.lastIncludedIndex === named) return [];
  return [`${path} declares the last included index ${meta.lastIncludedIndex}`];
}

/**
 * Null where braft reports "no snapshot": the file is absent or short. Throws where braft fails, or
 * would read damaged data.
 */
export async function readTable(
  files: FileLayer,
  directory: string,
): Promise<SnapshotTable | QuorumshiftError | null> {
  const path = join(directory, snapshotTableName);
  const file = await findProtobufFile(files, path, maxTableBytes);
  if (file === null) return null;
  if ('fault' in file) return file.fault === 'damaged' ? file.error : null;
  const table = decodeSnapshotTable(file.message);
  if (table !== null) return table;
  const reason = 'it holds no complete snapshot metadata';
  return fail('data.corrupt', { file: path, offset: 0, reason });
}

export async function readAuxiliary(files: FileLayer, directory: string): Promise<Auxiliary> {
  const path = join(directory, snapshotAuxiliaryName);
  // It has the shape that the writer gave it, because its checksum is correct.
  const json = (await readSealed(files, path, snapshotAuxiliaryFormat)) as AuxiliaryJson | null;
  return auxiliaryFromJson(json ?? {});
}

/**
 * braft does not check that a listed name is on disk. In a snapshot that it may have written, the
 * names that are missing now therefore count as absent. A tag or a list shows that Quorumshift
 * wrote it.
 */
export async function absentNames(
  files: FileLayer,
  directory: string,
  listed: readonly ListedFile[],
): Promise<Set<string>> {
  const path = join(directory, snapshotAbsentName);
  // It has the shape that the writer gave it, because its checksum is correct.
  const written = (await readSealed(files, path, snapshotAbsentFormat)) as string[] | null;
  const absent = new Set(written);
  if (written !== null || (await files.stat(join(directory, snapshotTagName)))) return absent;
  for (const { path: name } of listed) {
    if (localPathProblem(name) !== null) continue;
    if ((await files.stat(join(directory, name))) === null) absent.add(name);
  }
  return absent;
}

/**
 * Bytes that are not UTF-8 become lone surrogates, so that names stay distinct, and are refused as
 * paths.
 */
function pathText(name: Buffer): string {
  if (isUtf8(name)) return name.toString('utf8');
  return name
    .toString('latin1')
    .replaceAll(/[\x80-\xff]/g, (byte) => String.fromCharCode(0xdc00 + byte.charCodeAt(0)));
}

/** If two files have the same name, the last one counts. */
export function tableFiles(table: SnapshotTable): StoredSnapshot['files'] {
  const byName = new Map(table.files.map((file) => [pathText(file.name), file]));
  return [...byName].map(([path, file]) => ({ path, userMeta: file.fileMeta }));
}
