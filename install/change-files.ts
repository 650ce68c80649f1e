/** The writer of all that is installed. It changes one file at a time, atomically and durably. */
import { readdir, readFile, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import {
  nullIfAbsent,
  removeFile,
  replaceFile,
  wholeFileAt,
  type WholeFile,
} from '../storage/files/replace-file.ts';
import { runTool } from '../storage/os/run-command.ts';

export type Undo = () => Promise<unknown>;

export interface FileChange {
  readonly path: string;
  /** What the file must still be. Null is no file. */
  readonly before?: string | null;
  readonly text: string | null;
  /** A file that exists keeps its own, unless it must be private (0600). */
  readonly mode: number;
  /** If absent, a new file is this user's, and one that exists keeps its owner. */
  readonly owner?: string;
  /** A new file gets this user's group. */
  readonly groupOf?: string;
}

export async function run(program: string, ...args: string[]): Promise<string> {
  const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` };
  return (await runTool(program, args, { env })).stdout.trim();
}

export function textAt(path: string): Promise<string | null> {
  return readFile(path, 'utf8').catch(nullIfAbsent);
}

export async function pathsIn(directory: string): Promise<string[]> {
  const names = await readdir(directory).catch(nullIfAbsent);
  return (names ?? []).toSorted().map((name) => join(directory, name));
}

export async function uidOf(user: string): Promise<number> {
  const uid = await run('id', '-u', '--', user).catch(() => null);
  if (uid === null) throw new Error(`it has no user ${user}; choose another with --user`);
  return Number(uid);
}

/**
 * Writes or removes the files, after checking that those with an expected text still have it.
 * @param undos receives a way back for each file, before that file changes
 */
export async function changeFiles(files: readonly FileChange[], undos: Undo[] = []): Promise<void> {
  for (const { path, before } of files)
    if (before !== undefined && (await textAt(path)) !== before)
      throw new Error(`${path} has changed since the plan`);
  process.umask(0o022);
  for (const { path, text, mode, owner, groupOf } of files) {
    // A receipt is written twice, and its first version must be the last file to go.
    const found = await wholeFileAt(path);
    const access = {
      mode,
      ...(groupOf !== undefined && { gid: Number(await run('id', '-g', '--', groupOf)) }),
      ...found,
      ...(owner !== undefined && { uid: await uidOf(owner) }),
      ...(mode === 0o600 && { mode }),
    };
    undos.push(() => put(path, found));
    await put(path, text === null ? null : { ...access, bytes: Buffer.from(text) });
  }
}

/**
 * Writes the file, or removes it if `file` is null. A removal includes the directories of our own
 * that it leaves empty.
 */
async function put(path: string, file: WholeFile | null): Promise<void> {
  if (file !== null) return replaceFile(path, file, { follows: false, directoryMode: 0o755 });
  await removeFile(path);
  for (let at = dirname(path); at.startsWith('/etc/quorumshift'); at = dirname(at))
    await rmdir(at).catch(() => {});
}
