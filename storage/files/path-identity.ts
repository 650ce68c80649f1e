import { isErrno } from './durable-files.ts';
import type { FileLayer } from './file-layer.ts';

/** Device and inode, with links resolved; null if nothing is there. They change with a reboot. */
export async function identityOf(files: FileLayer, path: string): Promise<string | null> {
  try {
    const stat = await files.stat(await files.realPath(path));
    return stat && `${stat.device}:${stat.inode}`;
  } catch (error) {
    if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return null;
    throw error;
  }
}
