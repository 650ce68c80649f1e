/**
 * A segment file of raft-wal, little-endian. A header of u64 magic, base index, id and codec is
 * followed by frames: u32 type, u32 length, the payload, and zeros up to a multiple of 8.
 *
 * - An entry frame holds one entry.
 * - An index frame seals the segment. It holds the u32 position of each entry frame.
 * - A commit frame ends a batch. It has no payload, and instead of a length the CRC-32C of
 *   everything since the previous commit frame.
 */
import { crc32c } from '../../../bulk/native-packages.ts';
import { binaryCodec, type SegmentInfo } from './segment-list.ts';

export const segmentHeaderBytes = 32;
export const frameHeaderBytes = 8;
export const maxEntryBytes = 64 * 1024 * 1024;

export const FrameType = { entry: 1, index: 2, commit: 3 } as const;

export function frameBytes(payloadBytes: number): number {
  return frameHeaderBytes + Math.ceil(payloadBytes / 8) * 8;
}

export function segmentHeader({ baseIndex, id }: SegmentInfo): Buffer {
  const header = Buffer.alloc(segmentHeaderBytes);
  for (const [i, value] of [0x58eb6b0dn, baseIndex, id, binaryCodec].entries()) {
    header.writeBigUInt64LE(value, 8 * i);
  }
  return header;
}

export function commitFrame(crc: number): Buffer {
  const frame = Buffer.alloc(frameHeaderBytes);
  frame.writeUInt32LE(crc, frame.writeUInt32LE(FrameType.commit));
  return frame;
}

export function indexFrame(positions: readonly number[]): Buffer {
  const frame = Buffer.alloc(frameBytes(4 * positions.length));
  frame.writeUInt32LE(4 * positions.length, frame.writeUInt32LE(FrameType.index));
  for (const [i, at] of positions.entries()) frame.writeUInt32LE(at, frameHeaderBytes + 4 * i);
  return frame;
}

/** The CRC-32C of what has the checksum `before`, followed by `bytes`. */
export function continueCrc(before: number, bytes: Uint8Array): number {
  if (bytes.length < 16 * 1024) return crc32c(bytes, before);
  return crc32c(bytes, before);
}
