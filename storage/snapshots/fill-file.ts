/** Writes the contents of one file of a snapshot. */
import type { FileOrigin } from '../contracts.ts';
import { SyncBehind } from '../files/background-sync.ts';
import type { FileHandle } from '../files/file-layer.ts';
import { reflink } from '../os/reflink.ts';

/**
 * Tries a reflink first. The pieces are consumed in any case, because reading them checks them.
 * @param file is empty, and durable when this resolves
 * @returns its size
 */
export async function fillFile(
  file: FileHandle,
  pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  how: { readonly origin?: FileOrigin | undefined; readonly seen?: (piece: Uint8Array) => void },
): Promise<number> {
  const { origin, seen } = how;
  const isShared =
    origin && file.descriptor !== undefined && (await reflink(origin.path, file.descriptor));
  const syncs = new SyncBehind(() => file.sync(), { everyBytes: 16 * 1024 * 1024 });
  let bytes = 0;
  try {
    for await (const piece of pieces) {
      seen?.(piece);
      if (!isShared) {
        await file.write(piece, bytes);
        syncs.written(piece.length);
      }
      bytes += piece.length;
    }
  } finally {
    await syncs.running;
  }
  if (isShared && (await file.size()) !== bytes) await file.truncate(bytes);
  await file.sync();
  return bytes;
}
