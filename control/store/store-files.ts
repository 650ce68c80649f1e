/**
 * The directory and files of the control store. They belong to the owner of the directory, even if
 * root creates them with a command such as `token create`, and nobody else can read them, because
 * they hold the hashes of API tokens and the audit log.
 */
import { randomUUID } from 'node:crypto';
import {
  chmodSync,
  closeSync,
  existsSync,
  fsyncSync,
  lchownSync,
  linkSync,
  lstatSync,
  mkdirSync,
  openSync,
  unlinkSync,
} from 'node:fs';
import { dirname, join } from 'node:path';

import { inheritedAccess } from '../../storage/files/node-file-access.ts';
import { refuseForeignLink } from '../../storage/os/guarded-path.ts';

const ownerOnlyDirectory = 0o700;
const ownerOnlyFile = 0o600;

const fileNames = ['control.db', 'control.db-wal', 'control.db-shm', 'audit.head'];

/** Creates the directory and an empty database if they are missing. */
export function prepareStoreFiles(file: string): void {
  const directory = dirname(file);
  makeDirectory(directory);
  for (const name of fileNames) refuseForeignLink(join(directory, name));
  makeFile(file);
  chmodSync(file, ownerOnlyFile);
  // Earlier releases left these files owned by root.
  for (const name of fileNames) giveToDirectoryOwner(join(directory, name));
}

/** Gives a file that root has created at `path` to the owner of its directory. */
export function giveToDirectoryOwner(path: string): void {
  const { owner } = inheritedAccess(path, ownerOnlyFile);
  if (owner === null || lstatSync(path, { throwIfNoEntry: false })?.uid !== 0) return;
  lchownSync(path, owner.uid, owner.gid);
}

export function syncPath(path: string): void {
  const handle = openSync(path, 'r');
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}

export function makeDirectory(path: string): void {
  if (!existsSync(dirname(path))) makeDirectory(dirname(path));
  const made = mkdirSync(path, { recursive: true, mode: ownerOnlyDirectory });
  if (made !== undefined) giveToDirectoryOwner(path);
}

/**
 * Creates the file before SQLite would, with the process's own permissions. SQLite's other files
 * inherit its mode and owner. An existing database must never be opened here. Closing any
 * descriptor of it releases all of this process's locks on it, and the next process to close the
 * database would then delete the write-ahead log under a store that is open here.
 */
function makeFile(file: string): void {
  if (existsSync(file)) return;
  const made = `${file}.${randomUUID()}`;
  closeSync(openSync(made, 'wx', ownerOnlyFile));
  try {
    giveToDirectoryOwner(made);
    linkSync(made, file);
  } catch (error) {
    if (!existsSync(file)) throw error;
  } finally {
    unlinkSync(made);
  }
}
