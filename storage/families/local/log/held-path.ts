/**
 * Notices that a directory or a segment was replaced while its log is open for writing, as by a
 * restore. Newer segments behind the restored ones would hide the entries that the backup lacks,
 * because the end of the log would be as it was acknowledged (CUT-12).
 */
import { fail } from '../../../../core/errors.ts';
import type { FileLayer } from '../../../files/file-layer.ts';
import { identityOf } from '../../../files/path-identity.ts';

export interface HeldPath {
  readonly path: string;
  readonly identity: string | null;
}

/** The caller keeps it open or locked, so that its inode is not reused. */
export async function heldPath(files: FileLayer, path: string): Promise<HeldPath> {
  return { path, identity: await identityOf(files, path) };
}

/** @throws `instance.missing` */
export async function requireHeld(files: FileLayer, held: HeldPath | null): Promise<void> {
  if (held === null || held.identity === (await identityOf(files, held.path))) return;
  const actual = 'it was removed, replaced or unmounted while the log was open for writing';
  throw fail('instance.missing', { instance: held.path, actual });
}
