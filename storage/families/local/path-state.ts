/** Inspects an instance's directories before anything is opened. */
import { join } from 'node:path';

import { fail, hasCode } from '../../../core/errors.ts';
import { removeTree } from '../../files/durable-files.ts';
import { readFence, refuseFenced } from '../../files/fence-text.ts';
import type { FileLayer, FileStat } from '../../files/file-layer.ts';
import { stagingMarkerName } from '../../files/staging-marker.ts';
import { initialMeta, normaliseVote } from '../../meta-rules.ts';
import { namesIn, straysIn } from '../../side-files.ts';
import { decodeLogMeta, decodeStableMeta } from './format/messages.ts';
import { maxSmallFileBytes, readProtobufFile } from './format/protobuf-file.ts';
import { logMetaName } from './format/segment-name.ts';
import { readMergedMeta } from './metadata/merged-meta.ts';
import { raftMetaName, type LocalPlaces } from './paths.ts';

/** Files left by an interrupted creation of an instance or a staging directory. */
const meaningless = new Set([`${stagingMarkerName}.tmp`, `${logMetaName}.tmp`]);

/** Every name that braft creates directly in one of its three directories. */
export const braftName =
  /^(log_meta|log_(inprogress|\d+)_\d+|raft_meta|snapshot_\d+|temp)(\.tmp)?$/;

/**
 * Finds a file of another program, in directories that have nothing of braft's. braft would ignore
 * it, and start empty. Null if there is none.
 */
export async function foreignFile(files: FileLayer, places: LocalPlaces): Promise<string | null> {
  let found: string | null = null;
  for (const path of [places.log, places.meta.directory, places.snapshot]) {
    if (path === null) continue;
    if ((await namesIn(files, path)).some((name) => braftName.test(name))) return null;
    found ??= (await straysIn(files, path, (name) => name === 'lost+found'))[0]?.path ?? null;
  }
  return found;
}

/** As `stat`, but follows symbolic links. Rejects with ENOENT for a dangling link. */
export async function followedStat(files: FileLayer, path: string): Promise<FileStat | null> {
  const stat = await files.stat(path);
  return stat?.kind === 'other' ? files.stat(await files.realPath(path)) : stat;
}

/**
 * Whether the directory is there.
 * @throws `instance.fenced`; `data.corrupt` if something else is, which braft refuses
 */
export async function isDirectory(files: FileLayer, path: string): Promise<boolean> {
  const stat = await followedStat(files, path);
  if (stat === null) return false;
  if (stat.kind === 'directory') return true;
  await refuseFenced(files, { instance: path, path });
  throw fail('data.corrupt', { file: path, offset: 0, reason: 'it must be a directory' });
}

async function occupiedPath(files: FileLayer, path: string): Promise<string | null> {
  const stat = await followedStat(files, path);
  if (stat === null) return null;
  if (stat.kind === 'file') {
    return (await readFence(files, path)) === null ? `${path} is a file` : null;
  }
  if (stat.kind !== 'directory') return `${path} is neither file nor directory`;
  const names = (await files.list(path)).filter((name) => !meaningless.has(name));
  if (names.includes(stagingMarkerName)) return `${path} holds an unfinished import`;
  if (names.length === 0 || (await isUnused(files, path, names))) return null;
  return `${path} holds ${names.toSorted().slice(0, 3).join(', ')}`;
}

/**
 * Whether a node was merely started here: braft writes `log_meta` as soon as it opens a log, and
 * this family the first term, without a vote, beside it.
 */
async function isUnused(
  files: FileLayer,
  path: string,
  names: readonly string[],
): Promise<boolean> {
  const [name = ''] = names;
  if (names.length !== 1 || ![logMetaName, raftMetaName].includes(name)) return false;
  try {
    const file = await readProtobufFile(files, join(path, name), maxSmallFileBytes);
    if (file === null) return false;
    if (name === logMetaName) return decodeLogMeta(file.message).firstLogIndex === 1n;
    const { term, votedFor } = decodeStableMeta(file.message);
    return term === initialMeta.term && normaliseVote(votedFor) === null;
  } catch (error) {
    if (hasCode(error, 'data.corrupt')) return false;
    throw error;
  }
}

/** Removes the files of directories that {@link occupiedPlaces} finds empty. */
export async function clearPlaces(files: FileLayer, places: LocalPlaces): Promise<void> {
  for (const path of [places.log, places.meta.directory, places.snapshot]) {
    if (path === null || (await files.stat(path))?.kind !== 'directory') continue;
    for (const name of [...meaningless, logMetaName, raftMetaName])
      await removeTree(files, join(path, name));
  }
}

/**
 * Describes what is there. Null if every path is absent, an empty directory or reserved by a fence,
 * or if braft was merely opened there.
 */
export async function occupiedPlaces(
  files: FileLayer,
  places: LocalPlaces,
  groupId: string | undefined,
): Promise<string | null> {
  for (const path of [places.log, places.meta.directory, places.snapshot]) {
    const found = path === null ? null : await occupiedPath(files, path);
    if (found !== null) return found;
  }
  const { database } = places.meta;
  if (database === null || groupId === undefined) return null;
  const value = await readMergedMeta(files, database, groupId);
  return value === null ? null : `${database} holds metadata of group ${groupId}`;
}
