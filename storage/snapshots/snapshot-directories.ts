/** The directories in a snapshot's tree while its files are written. */
import { dirname, join } from 'node:path';

import type { FileLayer } from '../files/file-layer.ts';
import { isDirectoryPath, parentsOf, placeInTree } from './snapshot-path.ts';

/**
 * Creates the directory of an instance's snapshots again if it was deleted, so that the next
 * snapshot repairs the loss. Nothing is created in an empty parent, which is a lost disk (CUT-13).
 */
export async function restoreSnapshotsDirectory(files: FileLayer, path: string): Promise<void> {
  if ((await files.stat(path)) !== null || (await files.list(dirname(path))).length === 0) return;
  await files.makeDirectory(path);
  await files.syncDirectory(dirname(path));
}

export class SnapshotDirectories {
  readonly #files: FileLayer;
  readonly #tree: string;
  /** Parents first. */
  readonly #made = new Set<string>();

  constructor(files: FileLayer, tree: string) {
    this.#files = files;
    this.#tree = tree;
  }

  /** Creates the file's parent directories, and `path` itself if it is a directory. */
  async makeFor(path: string): Promise<void> {
    const place = placeInTree(path);
    const itself = isDirectoryPath(path) ? [place] : [];
    for (const directory of [...parentsOf(place), ...itself]) {
      if (this.#made.has(directory)) continue;
      await this.#files.makeDirectory(join(this.#tree, directory));
      this.#made.add(directory);
    }
  }

  /** Makes the names in them durable; the tree's own are left to the caller. */
  async sync(): Promise<void> {
    for (const directory of [...this.#made].toReversed()) {
      await this.#files.syncDirectory(join(this.#tree, directory));
    }
  }
}
