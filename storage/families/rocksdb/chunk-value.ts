/**
 * Values of chunks: a kind byte, the CRC-32C of the content, little-endian, and the content:
 * canonical entries back to back, or the same in LZ4. Until format 2 the checksum was left out, and
 * such values are still read. From format 6, an append's content begins with the number of its
 * write, u64 little-endian (engines/numbered-chunks.ts).
 *
 * RocksDB has checksums of its own, but ignores a wrong one in a scan, because its binding fixes
 * `verify_checksums=false` for iterators.
 *
 * An import compresses its chunks before it passes them to RocksDB, or keeps an image's
 * compression, because RocksDB makes and checks checksums of every byte several times, and writes
 * it twice.
 */

import { buffersSpent } from '../../bulk/buffer-collection.ts';
import { isCompressible, pack, unpack } from '../../bulk/lz4.ts';
import { crc32c } from '../../bulk/native-packages.ts';
import type { NewChunk } from '../../engines/chunk-store.ts';

const ValueKind = { PLAIN: 2, LZ4: 3, NUMBERED: 4, PLAIN_UNSEALED: 0, LZ4_UNSEALED: 1 } as const;

const headBytes = 5;
const numberBytes = 8;

/** Larger chunks, of one entry each, stay as they are: compressing takes as much memory again. */
const maxPackedBytes = 1024 * 1024;

/** Holds the values of one write: at most 1 MiB of entries, except for a single larger entry. */
const slotBytes = 1024 * 1024 + 64 * 1024;
/** How many writes are being built at a time. */
const maxIdle = 2;

export interface ChunkValue {
  /** The chunk's first index. */
  readonly firstIndex: bigint;
  readonly piece: number;
  readonly value: Buffer;
}

/** @throws Error saying what is wrong */
export function contentOf(value: Buffer): Buffer {
  const kind = value[0];
  if (kind === ValueKind.PLAIN_UNSEALED) return value.subarray(1);
  if (kind === ValueKind.LZ4_UNSEALED) return unpack(value.subarray(1), maxPackedBytes);
  if (kind === undefined || kind > ValueKind.NUMBERED) throw new Error(`it is of kind ${kind}`);
  const content = value.subarray(headBytes);
  if (value.length < headBytes || crc32c(content) !== value.readUInt32LE(1)) {
    throw new Error('it does not match its checksum');
  }
  if (kind === ValueKind.NUMBERED) return content.subarray(numberBytes);
  return kind === ValueKind.PLAIN ? content : unpack(content, maxPackedBytes);
}

/** Of a value that {@link contentOf} has accepted. */
export function numberOf(value: Buffer): number | null {
  return value[0] === ValueKind.NUMBERED ? Number(value.readBigUInt64LE(headBytes)) : null;
}

export function numberedValue({ firstIndex, piece, bytes }: NewChunk, number: number): ChunkValue {
  const value = Buffer.allocUnsafeSlow(headBytes + numberBytes + bytes.length);
  buffersSpent(value.length);
  value.writeUInt8(ValueKind.NUMBERED, 0);
  value.writeBigUInt64LE(BigInt(number), headBytes);
  bytes.copy(value, headBytes + numberBytes);
  return { firstIndex, piece, value: sealed(value) };
}

/** In memory of its own. */
export function plainValue({ firstIndex, piece, bytes }: NewChunk): ChunkValue {
  const memory = Buffer.allocUnsafeSlow(headBytes + bytes.length);
  buffersSpent(memory.length);
  const value = writeValue(memory, ValueKind.PLAIN, bytes);
  return { firstIndex, piece, value: sealed(value) };
}

/** Its checksum is added later, by {@link sealed}, because the content may be compressed first. */
function writeValue(target: Buffer, kind: number, content: Buffer): Buffer {
  target.writeUInt8(kind, 0);
  content.copy(target, headBytes);
  return target.subarray(0, headBytes + content.length);
}

function sealed(value: Buffer): Buffer {
  value.writeUInt32LE(crc32c(value.subarray(headBytes)), 1);
  return value;
}

/** The values of one write of an import. */
export interface WrittenValues {
  readonly made: Promise<ChunkValue[]>;
  /** The values have been handed over, so their memory is reused. */
  readonly release: () => void;
}

/** Builds values in reused memory, because fresh buffers would cost page faults. */
export class BulkValues {
  readonly #idle: Buffer[] = [];

  /** The chunks' bytes are copied before it returns. */
  of(chunks: readonly NewChunk[]): WrittenValues {
    const lengths = chunks.map((chunk) => headBytes + (chunk.packed ?? chunk.bytes).length);
    const slot = this.#slot(lengths.reduce((sum, length) => sum + length, 0));
    let end = 0;
    const values = chunks.map(({ firstIndex, piece, bytes, packed: ready }) => {
      const kind = ready === undefined ? ValueKind.PLAIN : ValueKind.LZ4;
      const value = writeValue(slot.subarray(end), kind, ready ?? bytes);
      end += value.length;
      return { firstIndex, piece, value };
    });
    const release = () => {
      if (slot.length === slotBytes && this.#idle.length < maxIdle) this.#idle.push(slot);
    };
    return { made: packed(values), release };
  }

  #slot(bytes: number): Buffer {
    const idle = bytes <= slotBytes ? this.#idle.pop() : undefined;
    return idle ?? Buffer.allocUnsafeSlow(Math.max(bytes, slotBytes));
  }
}

/** Adds the checksums, and compresses the plain values. One sample decides for its neighbours. */
async function packed(values: ChunkValue[]): Promise<ChunkValue[]> {
  const tried = values[values.length >>> 1]?.value;
  const gains = tried?.[0] === ValueKind.PLAIN && isCompressible(tried.subarray(headBytes));
  const made = gains ? await Promise.all(values.map(packedValue)) : values;
  for (const { value } of made) sealed(value);
  return made;
}

async function packedValue(plain: ChunkValue): Promise<ChunkValue> {
  const { value } = plain;
  if (value.length > maxPackedBytes || value[0] !== ValueKind.PLAIN) return plain;
  const content = await pack(value.subarray(headBytes));
  if (content === null) return plain;
  return { ...plain, value: writeValue(value, ValueKind.LZ4, content) };
}
