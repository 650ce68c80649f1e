/**
 * Notices that a directory or a segment was replaced while its log is open for writing, as by a
 * restore. Newer segments behind the restored ones would hide the entries that the backup lacks,
 * because the end of the log would be as it was acknowledged (CUT-12).
 */
import { fail } from '../../../../core/errors.ts';
import { isErrno } from '../../../files/durable-files.ts';
import type { FileLayer } from '../../../files/file-layer.ts';

export interface HeldPath {
  readonly path: string;
  /** Device and inode; null if nothing is there. */
  readonly identity: string | null;
}

/** The caller keeps it open or locked, so that its inode is not reused. */
export async function heldPath(files: FileLayer, path: string): Promise<HeldPath> {
  try {
    const stat = await files.stat(await files.realPath(path));
    return { path, identity: stat && `${stat.device}:${stat.inode}` };
  } catch (error) {
    if (isErrno(error, 'ENOENT')) return { path, identity: null };
    throw error;
  }
}

/** @throws `instance.missing` */
export async function requireHeld(files: FileLayer, held: HeldPath | null): Promise<void> {
  if (held === null || held.identity === (await heldPath(files, held.path)).identity) return;
  const actual = 'it was removed, replaced or unmounted while the log was open for writing';
  throw fail('instance.missing', { instance: held.path, actual });
}
