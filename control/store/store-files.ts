/**
 * The directory and files of the control store. They belong to the owner of the directory, also
 * where root makes them with a command such as `token create`, and nobody else can read them: they
 * hold the hashes of API tokens and who did what.
 */
import { randomUUID } from 'node:crypto';
import {
  chmodSync,
  closeSync,
  existsSync,
  lchownSync,
  linkSync,
  lstatSync,
  mkdirSync,
  openSync,
  unlinkSync,
} from 'node:fs';
import { dirname, join } from 'node:path';

import { inheritedAccess } from '../../storage/files/node-file-access.ts';

const ownerOnlyDirectory = 0o700;
const ownerOnlyFile = 0o600;

const fileNames = ['control.db', 'control.db-wal', 'control.db-shm', 'audit.head'];

/** Makes the directory and an empty database where they are missing. */
export function prepareStoreFiles(file: string): void {
  const directory = dirname(file);
  makeDirectory(directory);
  makeFile(file);
  chmodSync(file, ownerOnlyFile);
  // Earlier releases left them to root.
  for (const name of fileNames) giveToDirectoryOwner(join(directory, name));
}

/** Gives what root has made at `path` to the owner of the directory around it. */
export function giveToDirectoryOwner(path: string): void {
  const { owner } = inheritedAccess(path, ownerOnlyFile);
  if (owner === null || lstatSync(path, { throwIfNoEntry: false })?.uid !== 0) return;
  lchownSync(path, owner.uid, owner.gid);
}

function makeDirectory(path: string): void {
  if (!existsSync(dirname(path))) makeDirectory(dirname(path));
  const made = mkdirSync(path, { recursive: true, mode: ownerOnlyDirectory });
  if (made !== undefined) giveToDirectoryOwner(path);
}

/**
 * Before SQLite makes it with the process's own permissions; its other files follow this one, in
 * owner too. Never by opening the database itself: closing a file of it lets go of every lock that
 * this process has on it, and whoever closes it next takes the write-ahead log away under a store
 * that is open here.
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
