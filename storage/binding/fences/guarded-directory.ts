/**
 * A guarded directory replaces the fence of a live replica's source (CUT-7). Its program
 * was never pointed elsewhere, so at its next start it may create that directory, and read its own
 * files there. The directory holds those files, the fence, and a guard at each name where a Raft
 * library would open or create a log.
 *
 * It is completed and synced under another name, and then exchanged with the fence. Callers hold
 * `record.lock`, and every function may be repeated after a crash.
 */
import { dirname, join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import type { SideFiles } from '../../contracts.ts';
import { removeTree, writeSynced } from '../../files/durable-files.ts';
import { innerFenceName, readFence, readInnerFence, type Fence } from '../../files/fence-text.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { straysIn } from '../../side-files.ts';
import { guardsIn, guardText } from './family-guards.ts';
import { writeFence } from './fence-file.ts';

export interface GuardedContent {
  readonly guardNames: readonly string[];
  /** Those of the directory behind the fence. */
  readonly sideFiles: SideFiles;
}

/** Replaces the fence at `path`. A fence stays if the program's files were lost with its data. */
export async function guardPath(
  files: FileLayer,
  path: string,
  content: GuardedContent,
): Promise<void> {
  const fence = await readFence(files, path);
  await removeSpare(files, path);
  if (fence?.holds !== 'directory' || (await files.stat(fence.parked)) === null) return;
  const draft = spareName(path);
  await files.makeDirectory(draft);
  for (const name of content.guardNames) await writeSynced(files, join(draft, name), guardText);
  await writeFence(files, join(draft, innerFenceName), fence);
  const access = await files.accessOf?.(fence.parked, { alone: true });
  if (access !== undefined) await files.giveAccess?.(draft, access);
  for (const [name, bytes] of content.sideFiles) {
    const [from, to] = [join(fence.parked, name), join(draft, name)];
    const copy = (): Promise<void> => writeSynced(files, to, bytes);
    // A link keeps the owner and mode. The kernel may refuse it for another user's file.
    await (files.hardLink?.(from, to).catch(copy) ?? copy());
  }
  await files.syncDirectory(draft);
  await exchangeWithSpare(files, path);
}

/** Changes the text of the fence at `path`, be it a file or a guarded directory. */
export async function rewriteFence(files: FileLayer, path: string, fence: Fence): Promise<void> {
  const isGuarded = (await readInnerFence(files, path)) !== null;
  await writeFence(files, isGuarded ? join(path, innerFenceName) : path, fence);
}

/**
 * Whether this replica's guarded directory is at `path`, and can make way for a new instance.
 * @throws `mirror.file-in-the-way` if it holds a file of the program
 */
export async function isReusable(
  files: FileLayer,
  path: string,
  replica: string,
): Promise<boolean> {
  if ((await readInnerFence(files, path))?.replica !== replica) return false;
  const guards = await guardsIn(files, path);
  const [stray] = await straysIn(files, path, (name) => guards.includes(name));
  if (stray === undefined) return true;
  const reason = 'the service may still use it, and a target must be empty';
  throw fail('mirror.file-in-the-way', { path: stray.path, reason });
}

/** Turns this replica's guarded directory into a fence file again. @throws as {@link isReusable} */
export async function unguardPath(files: FileLayer, path: string, replica: string): Promise<void> {
  const fence = await readInnerFence(files, path);
  if (fence === null || !(await isReusable(files, path, replica))) return;
  await removeSpare(files, path);
  await writeFence(files, spareName(path), fence);
  await exchangeWithSpare(files, path);
}

/** Removes the guards and the fence of a replica that is wiped. The program's files stay. */
export async function removeGuards(files: FileLayer, path: string, replica: string): Promise<void> {
  if ((await readInnerFence(files, path))?.replica !== replica) return;
  for (const name of [...(await guardsIn(files, path)), innerFenceName]) {
    await files.removeFile(join(path, name));
    await files.syncDirectory(path);
  }
}

function spareName(path: string): string {
  return `${path}.quorumshift-guards`;
}

async function exchangeWithSpare(files: FileLayer, path: string): Promise<void> {
  await files.syncDirectory(dirname(path));
  await files.exchange(path, spareName(path));
  await removeSpare(files, path);
}

async function removeSpare(files: FileLayer, path: string): Promise<void> {
  if ((await files.stat(spareName(path))) === null) return;
  // Until an exchange is durable, a power cut could bring the spare back to the path.
  await files.syncDirectory(dirname(path));
  await removeTree(files, spareName(path));
  await files.syncDirectory(dirname(path));
}
