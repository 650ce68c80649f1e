/**
 * The operator's files of one migration: keys, Temporal's database, the audit log and a log. A
 * command that does not have the directory that the machines name begins a new one. Workflows that
 * another operator has superseded therefore never run again.
 */
import { existsSync, statSync } from 'node:fs';
import { appendFile, readdir, readFile, rm } from 'node:fs/promises';
import { homedir, uptime } from 'node:os';
import { join, resolve } from 'node:path';
import { inspect } from 'node:util';

import { signingKeyFile } from '../../control/signing/key-directory.ts';
import { endLeftServer } from '../../worker/dev/temporal-server.ts';
import type { MigrateOptions } from './options.ts';

export function runDirectory({ stateDir }: MigrateOptions, runId: string): string {
  const states = process.env['XDG_STATE_HOME'] || join(homedir(), '.local/state');
  return resolve(stateDir ?? join(states, 'quorumshift'), runId);
}

export function hasRun(options: MigrateOptions, runId: string): boolean {
  return existsSync(signingKeyFile(runDirectory(options, runId)));
}

/**
 * Whether a power loss may have taken the last commits of the run's Temporal server. On macOS,
 * SQLite's `fsync` leaves them in the drive's cache. Such a run is replaced, as a lost one is.
 */
export function mayHaveLostCommits(
  directory: string,
  { platform = process.platform, bootMs = Date.now() - uptime() * 1000 } = {},
): boolean {
  // Its control plane creates this key, so the run has begun then.
  const begunMs = statSync(signingKeyFile(directory), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return platform === 'darwin' && begunMs < bootMs;
}

export async function keepOnlyLogs(directory: string): Promise<void> {
  for (const name of await readdir(directory).catch(() => []))
    if (name !== 'control' && !name.endsWith('log'))
      await rm(join(directory, name), { recursive: true });
}

/** Removes the keys and the database of a run that a new one replaces. */
export async function retireRun(directory: string): Promise<void> {
  const port = Number(await readFile(join(directory, 'port'), 'utf8').catch(() => 0));
  for (const name of await readdir(directory))
    if (name.endsWith('.db')) await endLeftServer({ dbFile: join(directory, name), port });
  await keepOnlyLogs(directory);
}

/** Logs an error with its stack and causes. @returns the log; null if it cannot be written */
export function noteError(directory: string, error: unknown): Promise<string | null> {
  const log = join(directory, 'log');
  const line = `${new Date().toISOString()} ${inspect(error)}\n`;
  return appendFile(log, line).then(
    () => log,
    () => null,
  );
}
