/** Trims a stopped server's BoltDB files, and the old copies beside them (SPACE-7). */
import { basename, dirname, join } from 'node:path';

import { fail, messageOf } from '../../../../core/errors.ts';
import { isErrno } from '../../../files/durable-files.ts';
import { refuseFenced } from '../../../files/fence-text.ts';
import type { FileLayer } from '../../../files/file-layer.ts';
import type { TrimmableFiles, TrimmedDirectory, TrimmedFile } from '../../../trimming.ts';
import { trimFiles } from './trim-files.ts';

/**
 * Frees the unused pages of a server's BoltDB files.
 * @param directory a Raft directory, or the data directory of Consul, Nomad or Vault

 * @throws `instance.fenced`, `instance.locked`, `data.corrupt`, `trim.failed`, `usage.invalid`
 */
export async function trimDirectory(
  files: FileLayer,
  directory: string,
): Promise<TrimmedDirectory> {
  const { current, old } = await boltFilesIn(files, directory);
  if (current.length + old.length === 0) {
    const reason = `${directory} is not a directory with a raft.db or a vault.db; name the server's data directory`;
    throw fail('usage.invalid', { reason });
  }
  // A migration may have fenced the files while they were read.
  const confirm = async (): Promise<void> => void (await boltFilesIn(files, directory));
  const copies: TrimmedFile[] = [];
  const warnings: string[] = [];
  // The old copies go first, because their blocks may refill root's reserve at no cost.
  const trimCopies = async (): Promise<void> => {
    for (const path of old) {
      try {
        copies.push(...(await trimFiles(files, [path], { confirm, areOldCopies: true })));
      } catch (error) {
        if (current.length === 0) throw error;
        warnings.push(messageOf(error));
      }
    }
    await confirm();
  };
  const trimmed = await trimFiles(files, current, { confirm: trimCopies });
  return { files: [...trimmed, ...copies], warnings };
}

/**
 * Lists a server's current BoltDB files and their old copies.
 * @throws `instance.fenced`, because a proof may depend on the files' times then (CUT-17)
 */
export async function boltFilesIn(files: FileLayer, directory: string): Promise<TrimmableFiles> {
  const raft = await raftDirectory(files, directory);
  const unparked = ((await resolved(files, raft)) ?? raft).replace(/\.quorumshift-[\w-]+$/, '');
  const vaultDb = join(dirname(raft), 'vault.db');
  for (const path of [unparked, vaultDb]) await refuseFenced(files, { instance: directory, path });
  const hasVaultDb = basename(raft) === 'raft';
  return {
    current: await existing(files, [join(raft, 'raft.db'), ...(hasVaultDb ? [vaultDb] : [])]),
    old: await existing(files, [
      ...(await oldCopies(files, raft)).map((copy) => join(copy, 'raft.db')),
      ...(hasVaultDb ? await oldCopies(files, vaultDb) : []),
    ]),
  };
}

export async function raftDirectory(files: FileLayer, directory: string): Promise<string> {
  const has = async (name: string): Promise<boolean> =>
    (await files.stat(join(directory, name))) !== null;
  if ((await has('raft')) || (await has('vault.db'))) return join(directory, 'raft');
  return (await has('server/raft')) ? join(directory, 'server/raft') : directory;
}

export async function oldCopies(files: FileLayer, path: string): Promise<string[]> {
  if ((await files.stat(path)) === null) return [];
  const isCopy = (name: string): boolean =>
    /^(.*)\.quorumshift-(retired-[\w-]+|[\w-]+-source)$/s.exec(name)?.[1] === basename(path);
  const names = await files.list(dirname(path));
  return names
    .filter(isCopy)
    .toSorted()
    .map((name) => join(dirname(path), name));
}

/**
 * Returns the real paths of the regular files among `paths`, after following any links. A guard
 * against another family does not count as a file.
 */
async function existing(files: FileLayer, paths: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (const path of paths) {
    const real = await resolved(files, path);
    if (real !== null && (await files.stat(real))?.kind === 'file') found.push(real);
  }
  return found;
}

function resolved(files: FileLayer, path: string): Promise<string | null> {
  return files.realPath(path).catch((error: unknown) => {
    if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return null;
    throw error;
  });
}
