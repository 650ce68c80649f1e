/**
 * Pieces of bulk data in LZ4: a little-endian u32 of the content's size and one LZ4 block, as
 * lz4-napi makes it. One call of libuv's threads compresses a piece, so several can be in progress
 * at once.
 */

import { buffersSpent } from './buffer-collection.ts';
import { lz4Package } from './native-packages.ts';

/**
 * Content is worth decompressing if it shrinks by a sixteenth. Headers alone make incompressible
 * entries smaller by a hundredth.
 */
const worthwhile = 15 / 16;

/**
 * The size of the sample that is tried before compressing everything. Smaller content is left as it
 * is.
 */
const probeBytes = 16 * 1024;

/** Whether a sample of the content suggests that compression is worthwhile. */
export function isCompressible(content: Buffer): boolean {
  if (content.length < probeBytes) return false;
  const middle = (content.length - probeBytes) >>> 1;
  const probe = content.subarray(middle, middle + probeBytes);
  return gains(lz4Package().compressSync(probe), probe);
}

/**
 * Compresses on libuv's threads; null if that would gain little. This depends only on the content.
 */
export async function pack(content: Buffer): Promise<Buffer | null> {
  if (!isCompressible(content)) return null;
  const packed = await lz4Package().compress(content);
  buffersSpent(packed.length);
  return gains(packed, content) ? packed : null;
}

function gains(packed: Buffer, content: Buffer): boolean {
  return packed.length <= content.length * worthwhile;
}

/**
 * The content, in memory of its own. Its size is checked before: lz4-napi trusts its size prefix.
 * @throws Error saying what is wrong
 */
export function unpack(packed: Buffer, maxBytes: number): Buffer {
  if (packed.length < 4) throw new Error('it is truncated');
  const bytes = packed.readUInt32LE();
  if (bytes > maxBytes) throw new Error(`it declares ${bytes} bytes, and the limit is ${maxBytes}`);
  const content = lz4Package().uncompressSync(packed);
  buffersSpent(content.length);
  return content;
}
