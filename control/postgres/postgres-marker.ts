/**
 * `<controlDir>/postgres` names the database that has the store. Without it, a command that was not
 * given the configuration would create a SQLite store in the default directory, and the control
 * plane would refuse to start beside that store.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { isErrno } from '../../storage/files/durable-files.ts';
import { giveToDirectoryOwner } from '../store/store-files.ts';

/** The database's URL; null if the directory has no marker that can be read. */
export function markedPostgres(controlDir: string): string | null {
  try {
    return readFileSync(fileOf(controlDir), 'utf8').trim();
  } catch {
    return null;
  }
}

/** It is not synced, because every process that opens the store repairs it. */
export function markPostgres(controlDir: string, place: string): void {
  if (markedPostgres(controlDir) === place) return;
  const file = fileOf(controlDir);
  // Root must not write through a link in the service's directory.
  rmSync(file, { force: true });
  try {
    writeFileSync(file, `${place}\n`, { flag: 'wx', mode: 0o600 });
    giveToDirectoryOwner(file);
  } catch (error) {
    // Another process is doing the same.
    if (!isErrno(error, 'EEXIST') && !isErrno(error, 'ENOENT')) throw error;
  }
}

function fileOf(controlDir: string): string {
  return join(controlDir, 'postgres');
}
