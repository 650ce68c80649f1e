/**
 * An empty file whose name tells the family of the directory that holds it. A process that has not
 * loaded a module's family cannot recognise its storage otherwise, and would report it as damaged.
 */
import { join } from 'node:path';

import { isErrno, writeSynced } from './durable-files.ts';
import type { FileLayer } from './file-layer.ts';

const start = 'quorumshift-family-';

/**
 * Replaces the marker that an interrupted import of another family has left, and writes none for a
 * `scheme` of null. The caller syncs the directory.
 */
export async function markFamily(
  files: FileLayer,
  { directory, scheme }: { readonly directory: string; readonly scheme: string | null },
): Promise<void> {
  const earlier = await markedScheme(files, directory);
  if (earlier !== null) await files.removeFile(join(directory, `${start}${earlier}`));
  if (scheme !== null) await writeSynced(files, join(directory, `${start}${scheme}`), Buffer.of());
}

/** The scheme that the directory's marker names; null without a marker, or a directory. */
export async function markedScheme(files: FileLayer, directory: string): Promise<string | null> {
  const names = await files.list(directory).catch((error: unknown) => {
    if (['ENOENT', 'ENOTDIR', 'EACCES'].some((code) => isErrno(error, code))) return [];
    throw error;
  });
  return names.find((name) => name.startsWith(start))?.slice(start.length) ?? null;
}
