/**
 * The operator's files of one migration: keys, Temporal's database, the audit log and a log. A
 * command that does not have the directory that the machines name begins a new one. Workflows that
 * another operator has superseded therefore never run again.
 */
import { existsSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';

import { signingKeyFile } from '../../control/signing/key-directory.ts';
import type { MigrateOptions } from './options.ts';

export function runDirectory({ stateDir }: MigrateOptions, runId: string): string {
  const states = process.env['XDG_STATE_HOME'] || join(homedir(), '.local/state');
  return resolve(stateDir ?? join(states, 'quorumshift'), runId);
}

export function hasRun(options: MigrateOptions, runId: string): boolean {
  return existsSync(signingKeyFile(runDirectory(options, runId)));
}

export async function keepOnlyLogs(directory: string): Promise<void> {
  for (const name of await readdir(directory))
    if (name !== 'control' && name !== 'log') await rm(join(directory, name), { recursive: true });
}
