/**
 * Finds the entries of a segment by walking its frames, and checks the CRC of every batch. The
 * library checks only the last batch of the open segment, and trusts the index of a sealed one.
 */
import { fail } from '../../../../core/errors.ts';
import { prefetch } from '../../../bulk/prefetch.ts';
import type { FileHandle } from '../../../files/file-layer.ts';
import { readAt } from '../../../files/read-at.ts';
import { readLE } from '../words.ts';
import {
  continueCrc,
  frameBytes,
  frameHeaderBytes,
  FrameType,
  maxEntryBytes,
  segmentHeader,
  segmentHeaderBytes,
} from './frames.ts';
import type { SegmentInfo } from './segment-list.ts';

export interface SegmentFile {
  readonly path: string;
  readonly handle: FileHandle;
  readonly info: SegmentInfo;
}

/** The intact batches that follow each other from some position on. */
export interface Scan {
  /** Of each entry frame. */
  readonly positions: number[];
  /** The position after the last commit frame; where the scan began if there is none. */
  end: number;
  /** Where the payload of an index frame is; 0 if there is none. */
  indexStart: number;
}

/** A multiple of 8, so that no frame header lies across two pieces. */
const pieceBytes = 1024 * 1024;

/** The file from `from` on. A piece is valid until the next one is requested. */
export function piecesOf(handle: FileHandle, from: number, to = Infinity): AsyncIterable<Buffer> {
  async function* pieces(): AsyncGenerator<Buffer> {
    const end = Math.min(to, await handle.size());
    const length = Math.max(0, Math.min(pieceBytes, end - from));
    const memory: Buffer[] = [];
    for (let at = from, turn = 0; at < end; at += pieceBytes, turn = 1 - turn) {
      const room = (memory[turn] ??= Buffer.allocUnsafeSlow(length));
      yield await readAt(handle, room.subarray(0, Math.min(length, end - at)), at);
    }
  }
  return prefetch(pieces());
}

/**
 * Reads batches from `start` on, which is 0 or follows a commit frame, up to the first one that is
 * not intact. `reached` is where the walk ended.
 */
export async function scanBatches(
  handle: FileHandle,
  start: number,
): Promise<Scan & { readonly reached: number }> {
  const positions: number[] = [];
  let [end, indexStart, committed] = [start, 0, 0];
  let [frame, crc, pendingIndex, pieceStart] = [start || segmentHeaderBytes, 0, 0, start];
  walk: for await (const piece of piecesOf(handle, start)) {
    let summed = 0;
    for (let at = frame - pieceStart; at + frameHeaderBytes <= piece.length;) {
      const type = readLE(piece, at);
      const number = readLE(piece, at + 4);
      if (type === FrameType.commit) {
        if (continueCrc(crc, piece.subarray(summed, at)) !== number || frame === end) break walk;
        [crc, summed] = [0, at + frameHeaderBytes];
        [end, indexStart, committed] = [pieceStart + summed, pendingIndex, positions.length];
        if (indexStart > 0) break walk;
      } else if (type === FrameType.index) pendingIndex = frame + frameHeaderBytes;
      else if (type === FrameType.entry && number > 0 && number <= maxEntryBytes)
        positions.push(frame);
      else break walk;
      at += type === FrameType.commit ? frameHeaderBytes : frameBytes(number);
      frame = pieceStart + at;
    }
    crc = continueCrc(crc, piece.subarray(summed));
    pieceStart += piece.length;
  }
  positions.length = committed;
  return { positions, end, indexStart, reached: frame };
}

/** @throws `data.corrupt` if the file belongs to another segment */
export async function scanSegment(segment: SegmentFile): Promise<Scan> {
  const { handle, info } = segment;
  const scan = await scanBatches(handle, 0);
  if (scan.end === 0) return scan;
  const header = await readAt(handle, Buffer.alloc(segmentHeaderBytes), 0);
  if (header.equals(segmentHeader(info))) return scan;
  throw damagedAt(segment, 0, 'its header is that of another segment');
}

/**
 * Also works without an index, which raft-wal before 0.4.1 omits when it cuts the end of the log.
 * @throws `data.corrupt`
 */
export async function scanSealed(segment: SegmentFile): Promise<Scan> {
  const { baseIndex, maxIndex, indexStart } = segment.info;
  const scan = await scanSegment(segment);
  const count = Number(maxIndex - baseIndex + 1n);
  if (scan.positions.length < count) {
    const index = baseIndex + BigInt(scan.positions.length);
    throw damagedAt(segment, scan.end, `the batch with entry ${index} is damaged or missing`);
  }
  if (indexStart === 0) return scan;
  const isInside = indexStart + 4 * count <= (await segment.handle.size());
  const index = isInside ? await readAt(segment.handle, Buffer.alloc(4 * count), indexStart) : null;
  for (let i = 0; i < count; i += 1) {
    if (index?.readUInt32LE(4 * i) === scan.positions[i]) continue;
    const reason = `its index has a wrong position for entry ${baseIndex + BigInt(i)}`;
    throw damagedAt(segment, indexStart + 4 * i, reason);
  }
  return scan;
}

export function damagedAt(
  { path }: Pick<SegmentFile, 'path'>,
  offset: number,
  reason: string,
): Error {
  return fail('data.corrupt', { file: path, offset, reason });
}
