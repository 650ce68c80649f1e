/**
 * Removes a torn last edit from a MANIFEST. RocksDB ignores an edit that is merely too short, but
 * refuses the database in three other cases:
 *
 * - A full disk cut the edit short, and RocksDB wrote it again after that part.
 * - A power loss kept the file's new size, but left zeros in place of the edit's end.
 * - A power loss tore the first of the two edits that RocksDB 7.8 syncs together after a flush. The
 *   bytes do not show how many edits are lost, so the logs must prove that no write is.
 *
 * RocksDB has not acted on such an edit (`ProcessManifestWrites` in db/version_set.cc), so every
 * file that the edits before it name is still there. Without that tail, the database is intact.
 * Later damage to an acknowledged edit looks the same, so the caller first checks that those files
 * are there (table-metadata.ts, write-ahead-log.ts).
 */
import { copyFile, mkdtemp, rm, truncate } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { nodeFileLayer as files } from '../../files/node-file-layer.ts';
import { pointToFile } from './linked-file.ts';
import { namedManifest } from './lost-manifest.ts';
import { walkLog } from './record-log.ts';

export interface DatabaseFiles {
  /** What RocksDB is to open. */
  readonly directory: string;
  /** Call this after the database is closed. */
  readonly release: () => Promise<void>;
}

/**
 * Returns the database's files without such an edit. A writer cuts it off, durably. A reader
 * changes nothing: it gets links to the files in a temporary directory, beside a shorter copy of
 * the MANIFEST.
 * @param options.needlessAt where a tail begins that the logs have proven needless
 * @throws `data.corrupt` for a MANIFEST that is damaged
 */
export async function withoutFailedEdit(
  directory: string,
  { readOnly, needlessAt }: { readonly readOnly: boolean; readonly needlessAt?: number | null },
): Promise<DatabaseFiles> {
  const inPlace = { directory, release: async () => {} };
  const manifest = await namedManifest(directory);
  if (manifest === null || !(await files.list(directory)).includes(manifest)) return inPlace;
  const failedAt = needlessAt ?? (await walkLog(join(directory, manifest))).failedAt;
  if (failedAt === null) return inPlace;
  if (readOnly) return linkedFiles(directory, { manifest, bytes: failedAt });
  const file = await files.open(join(directory, manifest), 'read-write');
  try {
    await file.truncate(failedAt);
    await file.sync();
  } finally {
    await file.close();
  }
  return inPlace;
}

async function linkedFiles(
  original: string,
  { manifest, bytes }: { readonly manifest: string; readonly bytes: number },
): Promise<DatabaseFiles> {
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-rocksdb-'));
  const release = () => rm(directory, { recursive: true, force: true });
  try {
    for (const name of await files.list(original)) {
      await (name === manifest ? copyFile : pointToFile)(
        join(original, name),
        join(directory, name),
      );
    }
    await truncate(join(directory, manifest), bytes);
  } catch (error) {
    await release();
    throw error;
  }
  return { directory, release };
}
