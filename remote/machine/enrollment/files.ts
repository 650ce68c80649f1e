/** Changes installed files one at a time, each atomically and durably. */
import { execFile } from 'node:child_process';
import { statSync } from 'node:fs';
import { mkdir, open, readdir, readFile, rename, rm, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';

import { isErrno } from '../../../storage/files/durable-files.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import type { FileChange } from '../../enrollment.ts';

export type Undo = () => Promise<unknown>;

interface Access {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

export async function run(program: string, ...args: string[]): Promise<string> {
  const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` };
  return (await promisify(execFile)(program, args, { env })).stdout.trim();
}

export function textAt(path: string): Promise<string | null> {
  return readFile(path, 'utf8').catch(nullIfAbsent);
}

export async function pathsIn(directory: string): Promise<string[]> {
  const names = await readdir(directory).catch(nullIfAbsent);
  return (names ?? []).toSorted().map((name) => join(directory, name));
}

function nullIfAbsent(error: unknown): null {
  if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return null;
  throw error;
}

export async function uidOf(user: string): Promise<number> {
  const uid = await run('id', '-u', '--', user).catch(() => null);
  if (uid === null) throw new Error(`it has no user ${user}; choose another with --user`);
  return Number(uid);
}

/** @param undos receives a way back for each file, before that file changes */
export async function changeFiles(files: readonly FileChange[], undos: Undo[] = []): Promise<void> {
  for (const { path, before } of files)
    if ((await textAt(path)) !== before) throw new Error(`${path} has changed since the plan`);
  process.umask(0o022);
  for (const { path, text, mode, owner, groupOf } of files) {
    // A receipt is written twice, and its first version must be the last file to go.
    const before = await textAt(path);
    const found = statSync(path, { throwIfNoEntry: false });
    const access = { uid: found?.uid ?? 0, gid: found?.gid ?? 0, mode: found?.mode ?? mode };
    undos.push(() => put(path, before, access));
    await put(path, text, {
      uid: owner === undefined ? access.uid : await uidOf(owner),
      gid:
        found || groupOf === undefined ? access.gid : Number(await run('id', '-g', '--', groupOf)),
      mode: mode === 0o600 ? mode : access.mode,
    });
  }
}

async function put(path: string, text: string | null, { uid, gid, mode }: Access): Promise<void> {
  const temporary = `${path}.tmp`;
  await rm(temporary, { force: true });
  if (text === null) return remove(path);
  const made = await mkdir(dirname(path), { recursive: true });
  if (made !== undefined) await run('sync', '-f', made);
  // The directory may be another user's, so no link is followed.
  const file = await open(temporary, 'wx', 0o600);
  try {
    await file.writeFile(text);
    await file.chown(uid, gid);
    await file.chmod(mode & 0o777);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(temporary, path);
  await nodeFileLayer.syncDirectory(dirname(path));
}

/** Also removes the directories of our own that it leaves empty. */
async function remove(path: string): Promise<void> {
  await rm(path, { force: true });
  await nodeFileLayer.syncDirectory(dirname(path)).catch(nullIfAbsent);
  for (let at = dirname(path); at.startsWith('/etc/quorumshift'); at = dirname(at))
    await rmdir(at).catch(() => {});
}
