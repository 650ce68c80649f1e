/**
 * Compresses on all cores, as pigz does: each piece is deflated by itself and ends on a byte
 * boundary, so the pieces join into one ordinary gzip member (RFC 1952).
 */
import { promisify } from 'node:util';
import { constants, crc32, deflateRaw } from 'node:zlib';

/** Level 6 would save 3 % of the agent's bytes, and take more than twice as long. */
export const gzipLevel = 4;

const pieceBytes = 4 * 2 ** 20;

/** Deflate, without a name or a time, so that the same input gives the same bytes. */
const header = Buffer.from([0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3]);

export async function parallelGzip(input: Buffer): Promise<Buffer> {
  const count = Math.max(1, Math.ceil(input.length / pieceBytes));
  const pieces = Array.from({ length: count }, (_, i) =>
    promisify(deflateRaw)(input.subarray(i * pieceBytes, (i + 1) * pieceBytes), {
      level: gzipLevel,
      chunkSize: pieceBytes,
      finishFlush: i === count - 1 ? constants.Z_FINISH : constants.Z_SYNC_FLUSH,
    }),
  );
  const trailer = Buffer.alloc(8);
  trailer.writeUInt32LE(crc32(input));
  trailer.writeUInt32LE(input.length % 2 ** 32, 4);
  return Buffer.concat([header, ...(await Promise.all(pieces)), trailer]);
}
