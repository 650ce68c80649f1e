import type { FileHandle } from './file-layer.ts';

/**
 * Fills `target` from `position` on. Returns the filled part, which is shorter at the file's end.
 */
export async function readAt(file: FileHandle, target: Buffer, position: number): Promise<Buffer> {
  let filled = 0;
  while (filled < target.length) {
    const got = await file.read(target, filled, target.length - filled, position + filled);
    if (got === 0) return target.subarray(0, filled);
    filled += got;
  }
  return target;
}
