/**
 * The small files that a program keeps in its Raft directory, such as `peers.info` and `version`.
 * They are part of the state: without `peers.info`, Consul deletes a later `peers.json` unread.
 */
import { join } from 'node:path';

import { hasCode } from '../../../core/errors.ts';
import type { OtherFiles, SideFiles, StrayFile } from '../../contracts.ts';
import { isErrno, readWhole, removeDurably, replaceDurably } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { isSameContent, namesIn, refuseStrays } from '../../side-files.ts';
import type { StoreFormat } from './raft-store.ts';
import type { RaftUri } from './raft-uri.ts';

export type { SideFiles };

export const snapshotsName = 'snapshots';

const maxFileBytes = 64 * 1024;
const maxTotalBytes = 256 * 1024;
const maxFiles = 100;

/** Stamps, markers and temporary files, which belong to one instance. */
const ownName = /^\.?quorumshift[-_]/;
const temporaryName = 'quorumshift-side-file.tmp';
/** A pending recovery, which makes the program rewrite its state at the next start. */
export const recoveryName = 'peers.json';

/** Why a directory cannot have these files; null if it can. */
export function sideFileProblem(sideFiles: SideFiles): string | null {
  const reserved = ['.', '..', 'raft.db', 'wal', snapshotsName, recoveryName];
  let total = 0;
  for (const [name, { length }] of sideFiles) {
    const isName = /^[^/\0]+$/.test(name) && Buffer.byteLength(name) <= 255;
    if (!isName || reserved.includes(name) || ownName.test(name)) return `one is named "${name}"`;
    if (length > maxFileBytes) return `"${name}" has more than ${maxFileBytes} bytes`;
    total += length;
  }
  const isLarge = total > maxTotalBytes || sideFiles.size > maxFiles;
  return isLarge ? `there are more than ${maxFiles} files or ${maxTotalBytes} bytes` : null;
}

/**
 * Reads the side files in the store's directory.
 * @throws `instance.stray-file` for anything else that is there, which a migration would lose
 */
export async function readSideFiles(
  files: FileLayer,
  {
    uri,
    format,
    skipsStrayFiles,
  }: { readonly uri: RaftUri; readonly format: StoreFormat; readonly skipsStrayFiles?: boolean },
): Promise<SideFiles> {
  const { sideFiles, strays } = await filesBesideStore(files, { uri, format });
  // With a second log, it is unknown which of the two the program has been using.
  const secondLog = strays.filter(({ path }) => path === join(uri.directory, format.rivalName));
  refuseStrays(uri.instance, skipsStrayFiles === true ? secondLog : strays);
  return sideFiles;
}

/** Sorts the directory's other names into side files and stray files. */
export async function filesBesideStore(
  files: FileLayer,
  { uri, format }: { readonly uri: RaftUri; readonly format: StoreFormat },
): Promise<OtherFiles> {
  const sideFiles = new Map<string, Buffer>();
  const strays: StrayFile[] = [];
  for (const name of await namesIn(files, uri.directory)) {
    if (name === format.ownName || name === snapshotsName || ownName.test(name)) continue;
    const path = join(uri.directory, name);
    const found = await readSideFile(files, path);
    if (found === undefined || (name === format.rivalName && (await isGuard(files, path))))
      continue;
    if (name === format.rivalName) {
      strays.push({ path, reason: `is a second log, beside ${format.ownName}` });
    } else if (name === recoveryName) {
      strays.push({ path, reason: 'is a recovery that the node performs when it starts' });
    } else if (typeof found === 'string') strays.push({ path, reason: found });
    else if (sideFileProblem(new Map(sideFiles).set(name, found)) !== null)
      strays.push({ path, reason: notSmall });
    else sideFiles.set(name, found);
  }
  return { sideFiles, strays };
}

const notSmall = 'is not a small side file, and no copy would carry it';

/** The content, or why it is no side file. Undefined if nothing or an empty directory is there. */
async function readSideFile(files: FileLayer, path: string): Promise<Buffer | string | undefined> {
  try {
    const stat = await files.stat(path);
    if (stat === null) return undefined;
    if (stat.kind === 'directory' && (await namesIn(files, path)).length === 0) return undefined;
    if (stat.kind !== 'file' || stat.bytes > maxFileBytes) return notSmall;
    return (await readWhole(files, path, maxFileBytes)) ?? undefined;
  } catch (error) {
    if (isErrno(error, 'EACCES')) return 'is not readable for this user, so no copy would carry it';
    // It has grown since its size was read.
    if (hasCode(error, 'data.corrupt')) return notSmall;
    throw error;
  }
}

/** Whether it is a symbolic link that leads nowhere. */
async function isGuard(files: FileLayer, path: string): Promise<boolean> {
  return files.realPath(path).then(
    () => false,
    () => true,
  );
}

/**
 * Changes the files from `stored` to `wanted`, durably. A crash leaves each file old or new. A file
 * that a program has changed since `stored` was read stays as it is (CUT-23).
 */
export async function writeSideFiles(
  files: FileLayer,
  directory: string,
  { stored, wanted }: { readonly stored: SideFiles; readonly wanted: SideFiles },
): Promise<void> {
  const temporary = join(directory, temporaryName);
  for (const name of new Set([...wanted.keys(), ...stored.keys()])) {
    const [path, bytes] = [join(directory, name), wanted.get(name)];
    if (isSameContent(stored.get(name), bytes)) continue;
    const present = await readSideFile(files, path);
    if (typeof present === 'string' || !isSameContent(stored.get(name), present)) continue;
    await (bytes ? replaceDurably(files, { path, temporary }, bytes) : removeDurably(files, path));
  }
}
