/**
 * Space for the journal and the record, which a migration sets aside before it stops a node
 * (SPACE-2). Every step writes both first, so on a full disk not even the step that deletes the
 * copy could begin. The file holds no state: a crash may lose it, and the next step makes it again.
 */
import { join } from 'node:path';

import { removeTree } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import type { ReplicaDirectory } from './replica-directory.ts';

/** A rollback adds some tens of kilobytes. */
const reserveBytes = 1024 * 1024;

interface Site {
  readonly files: FileLayer;
  readonly directory: ReplicaDirectory;
}

const pathOf = ({ root }: ReplicaDirectory) => join(root, 'reserve');

/** Does nothing if the reserve is there. Leaves no part of it if it fails. */
export async function makeReserve({ files, directory }: Site): Promise<void> {
  if ((await files.stat(pathOf(directory)))?.bytes === reserveBytes) return;
  await files.allocate?.(pathOf(directory), reserveBytes).catch(async (error: unknown) => {
    await releaseReserve({ files, directory });
    throw error;
  });
}

/** @returns whether there was a reserve */
export async function releaseReserve({ files, directory }: Site): Promise<boolean> {
  if ((await files.stat(pathOf(directory))) === null) return false;
  await removeTree(files, pathOf(directory));
  // A file system with a journal reuses the blocks only after a commit.
  await files.syncDirectory(directory.root);
  return true;
}
