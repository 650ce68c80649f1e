/** Replaces an inventory file with new text, and keeps the file's mode and owner. */
import { randomUUID } from 'node:crypto';
import type { Stats } from 'node:fs';
import { lstat, open, realpath, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

import { fail, messageOf } from '../../core/errors.ts';
import { encodeText, readTextFile, type TextFile } from '../../schemas/parsing/text-file.ts';
import { isErrno } from '../../storage/files/durable-files.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';

export interface InventoryReplacement {
  readonly file: string;
  /** The text as it was read. The file must still contain it. */
  readonly before: TextFile;
  readonly text: string;
  /** Another file to write; null writes the same file. */
  readonly output: string | null;
}

/**
 * Atomic, and durable when resolved. A symbolic link stays, and its target is replaced. A new file
 * gets the mode and the owner of `file`.
 * @throws `inventory.not-written`, with nothing changed
 */
export async function replaceInventory(replacement: InventoryReplacement): Promise<void> {
  const { file, before, text, output } = replacement;
  const written = output ?? file;
  try {
    const target = await linkedFile(written);
    const like = await stat(target ?? file);
    if (!like.isFile()) throw new Error('it is not a regular file');
    const path = target ?? written;
    const temporary = join(dirname(path), `.${basename(path)}.${randomUUID()}`);
    try {
      await writeLike(like, temporary, encodeText({ ...before, text }));
      // Somebody may have edited the file while the machines were queried.
      const now = await readTextFile(file);
      if (now.text !== before.text) throw new Error(`${file} was changed meanwhile: try again`);
      await rename(temporary, path);
    } finally {
      await rm(temporary, { force: true });
    }
    await nodeFileLayer.syncDirectory(dirname(path));
  } catch (cause) {
    throw fail('inventory.not-written', { file: written, reason: messageOf(cause) }, { cause });
  }
}

/** The file after resolving all links; null if it does not exist yet. */
async function linkedFile(path: string): Promise<string | null> {
  try {
    return await realpath(path);
  } catch (error) {
    if (!isErrno(error, 'ENOENT')) throw error;
    const link = await lstat(path).catch(() => null);
    if (link !== null) throw new Error('it is a dangling symbolic link', { cause: error });
    return null;
  }
}

async function writeLike({ mode, uid, gid }: Stats, path: string, bytes: Buffer): Promise<void> {
  // Only the owner may access the file until it has its final owner.
  const file = await open(path, 'wx', 0o600);
  try {
    await file.writeFile(bytes);
    const made = await file.stat();
    if (made.uid !== uid || made.gid !== gid) await file.chown(uid, gid);
    await file.chmod(mode & 0o7777);
    await file.sync();
  } finally {
    await file.close();
  }
}
