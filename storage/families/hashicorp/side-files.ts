/**
 * The small files that a program keeps in its Raft directory, such as `peers.info` and `version`.
 * They are part of the state: without `peers.info`, Consul deletes a later `peers.json` unread.
 */
import { join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import { readWhole, removeDurably, replaceDurably } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import type { StoreFormat } from './raft-store.ts';
import type { RaftUri } from './raft-uri.ts';

export type SideFiles = ReadonlyMap<string, Buffer>;

export const snapshotsName = 'snapshots';

const maxFileBytes = 64 * 1024;
const maxTotalBytes = 256 * 1024;
const maxFiles = 100;

/** Stamps, markers and temporary files, which belong to one instance. */
const ownName = /^\.?quorumshift/;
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

/** @throws `instance.stray-file` for anything else that is there, which a migration would lose */
export async function readSideFiles(
  files: FileLayer,
  {
    uri,
    format,
    skipsStrayFiles,
  }: { readonly uri: RaftUri; readonly format: StoreFormat; readonly skipsStrayFiles?: boolean },
): Promise<SideFiles> {
  const sideFiles = new Map<string, Buffer>();
  for (const name of (await files.list(uri.directory)).toSorted()) {
    if (name === format.ownName || name === snapshotsName || ownName.test(name)) continue;
    const path = join(uri.directory, name);
    const stray = (reason: string) =>
      fail('instance.stray-file', { instance: uri.instance, path, reason });
    const stat = await files.stat(path);
    if (stat === null || (stat.kind === 'directory' && (await files.list(path)).length === 0))
      continue;
    if (name === format.rivalName && (await isGuard(files, path))) continue;
    if (name === format.rivalName) throw stray(`is a second log, beside ${format.ownName}`);
    if (skipsStrayFiles === true) continue;
    if (name === recoveryName) throw stray('is a recovery that the node performs when it starts');
    const isSmall = stat.kind === 'file' && stat.bytes <= maxFileBytes;
    const bytes = isSmall ? await readWhole(files, path, maxFileBytes) : null;
    if (bytes === null || sideFileProblem(sideFiles.set(name, bytes)) !== null) {
      throw stray('is not a small side file, and no copy would carry it');
    }
  }
  return sideFiles;
}

/** A symbolic link that leads nowhere. */
async function isGuard(files: FileLayer, path: string): Promise<boolean> {
  return files.realPath(path).then(
    () => false,
    () => true,
  );
}

/** Durable when resolved. A crash leaves each file old or new. */
export async function writeSideFiles(
  files: FileLayer,
  directory: string,
  { stored, wanted }: { readonly stored: SideFiles; readonly wanted: SideFiles },
): Promise<void> {
  const temporary = join(directory, temporaryName);
  for (const [name, bytes] of wanted) {
    if (stored.get(name)?.equals(bytes) === true) continue;
    await replaceDurably(files, { path: join(directory, name), temporary }, bytes);
  }
  for (const name of stored.keys()) {
    if (!wanted.has(name)) await removeDurably(files, join(directory, name));
  }
}
