/**
 * The output of an operator's command: two files beside the ledger, of which only the end is kept.
 * They are private, because a command may print a secret.
 *
 * The command appends (`O_APPEND`), so its file can be truncated while it runs, and later output
 * goes to the new end. Only the output between reading the tail and truncating is lost.
 */
import { constants, fstatSync, ftruncateSync, readSync, writeSync } from 'node:fs';
import { realpath, rename, type FileHandle } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

import { openGuarded } from '../../storage/os/guarded-path.ts';

export interface HookOutput {
  readonly stdout: FileHandle;
  readonly stderr: FileHandle;
}

/** How much of each stream is kept: a screenful, to see why a command failed. */
const keptBytes = 64 * 1024;

/**
 * Above this size a file is truncated while the command runs. It is large, so that this is rare.
 */
const longBytes = 1024 * 1024;

/** The interval between size checks. A loop that prints writes a few megabytes in this time. */
const lookMs = 20;

const ownerOnly = 0o600;

/** Enough for the lines that say why a command failed. */
const tailBytes = 4096;

export async function openOutput(ledgerPath: string): Promise<HookOutput> {
  // A link on the way to the state directory must not keep a stopped node from starting.
  const path = join(await realpath(dirname(ledgerPath)), basename(ledgerPath));
  const stdout = await openPrivate(`${path}.stdout`);
  try {
    return { stdout, stderr: await openPrivate(`${path}.stderr`) };
  } catch (error) {
    await stdout.close();
    throw error;
  }
}

async function openPrivate(path: string): Promise<FileHandle> {
  // Append, because a leftover process and the next command may share the file.
  const flags = constants.O_RDWR | constants.O_CREAT | constants.O_APPEND;
  const file = await openGuarded(path, flags, ownerOnly);
  // An existing file keeps its mode. One that cannot be changed must not keep a node from starting.
  await file.chmod(ownerOnly).catch(() => {});
  return file;
}

/**
 * Leaves the files to a node that the start hook has left running, and which may still write to
 * them. Its lines would otherwise appear in the output of later hooks.
 */
export async function leaveOutput(ledgerPath: string): Promise<void> {
  for (const stream of ['stdout', 'stderr']) {
    await rename(`${ledgerPath}.${stream}`, `${ledgerPath}.start.${stream}`);
  }
}

/** Keeps the files short until `running` settles, and then truncates them to their tails. */
export async function keptShort<T>(output: HookOutput, running: () => Promise<T>): Promise<T> {
  const ended = new AbortController();
  const cutting = cutWhileLong(output, ended.signal);
  // This is awaited once the command has ended. Until then, a failure has no effect.
  cutting.catch(() => {});
  try {
    return await running();
  } finally {
    ended.abort();
    await cutting;
    for (const file of files(output)) cut(file, keptBytes);
  }
}

async function cutWhileLong(output: HookOutput, ended: AbortSignal): Promise<void> {
  while (!ended.aborted) {
    await delay(lookMs, undefined, { signal: ended }).catch(() => {});
    for (const file of files(output)) cut(file, longBytes);
  }
}

/** Does not yield between the calls, because output written in between is lost. */
function cut({ fd }: FileHandle, beyondBytes: number): void {
  const { size } = fstatSync(fd);
  if (size <= beyondBytes) return;
  const end = Buffer.alloc(keptBytes);
  const bytesRead = readSync(fd, end, 0, keptBytes, size - keptBytes);
  ftruncateSync(fd, 0);
  writeSync(fd, end, 0, bytesRead);
}

/** The last 4 KiB. */
export async function readTail(file: FileHandle): Promise<string> {
  const { size } = await file.stat();
  return (await readEnd(file, { size, bytes: tailBytes })).toString('utf8');
}

async function readEnd(
  file: FileHandle,
  { size, bytes }: { size: number; bytes: number },
): Promise<Buffer> {
  const start = Math.max(0, size - bytes);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(size - start), 0, size - start, start);
  return buffer.subarray(0, bytesRead);
}

function files({ stdout, stderr }: HookOutput): readonly FileHandle[] {
  return [stdout, stderr];
}
