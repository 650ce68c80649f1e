/**
 * Tells a write that a crash has torn from damage, after the intact batches of the open segment.
 * The library treats both alike, and silently drops the rest of the log.
 *
 * It syncs each batch before it writes the next. So a batch was acknowledged if an intact one
 * follows it, or if only one of its bits is wrong (FAM-11). Anything else may be a torn write, or
 * what is left of an earlier one, which the library does not erase.
 */
import { isOneBitApart } from '../../../bulk/crc32c.ts';
import { readAt } from '../../../files/read-at.ts';
import { indexOfEntry } from './entry-codec.ts';
import { continueCrc, frameHeaderBytes, FrameType } from './frames.ts';
import { damagedAt, piecesOf, scanBatches, type Scan, type SegmentFile } from './segment-scan.ts';

/** A longer batch is one bit from some checksum too often. */
const maxFlipSearchBytes = 1024 * 1024;
/** Users' data may look like commit frames. */
const maxCommitsTried = 10_000;

/**
 * Returns whether anything was written after the intact batches.
 * @throws `data.corrupt` if that was acknowledged
 */
export async function checkTail(segment: SegmentFile, scan: Scan): Promise<boolean> {
  const { isWritten, commits } = await lookBehind(segment, scan.end);
  const nextIndex = segment.info.baseIndex + BigInt(scan.positions.length);
  const damaged = (evidence: string) =>
    damagedAt(segment, scan.end, `the batch with entry ${nextIndex} is damaged, and ${evidence}`);
  let reached = 0;
  for (const at of commits) {
    const start = at + frameHeaderBytes;
    const index = start < reached ? null : await entryIndexAt(segment, start);
    if (index === null || index <= nextIndex || index > nextIndex + BigInt(start)) continue;
    const later = await scanBatches(segment.handle, start);
    if (later.positions.length > 0) throw damaged('intact batches follow it');
    reached = later.reached;
  }
  for (const at of commits.slice(-3)) {
    if (await isOneFlipAway(segment, scan.end, at)) throw damaged('only one of its bits is wrong');
  }
  return isWritten;
}

/** Finds what looks like commit frames, also with a wrong bit in their type. */
async function lookBehind({ handle }: SegmentFile, from: number) {
  const commits: number[] = [];
  let [isWritten, pieceStart] = [false, from];
  let zeros: Buffer | undefined;
  for await (const piece of piecesOf(handle, from)) {
    zeros ??= Buffer.alloc(piece.length);
    // The library preallocates 64 MiB.
    const length = piece.equals(zeros.subarray(0, piece.length)) ? 0 : piece.length;
    isWritten ||= length > 0;
    for (let at = 0; at + frameHeaderBytes <= length; at += frameHeaderBytes) {
      const difference = piece.readInt32LE(at) ^ FrameType.commit;
      // Entry frames are one bit away too, but their length is small, and a checksum rarely is.
      const isEntry = difference === 2 && piece.readUInt32LE(at + 4) < 2 ** 24;
      if (!isEntry && hasAtMostOneBit(difference)) commits.push(pieceStart + at);
    }
    if (commits.length > maxCommitsTried) break;
    pieceStart += piece.length;
  }
  return { isWritten, commits: commits.slice(0, maxCommitsTried) };
}

async function entryIndexAt({ handle }: SegmentFile, at: number): Promise<bigint | null> {
  const bytes = await readAt(handle, Buffer.alloc(frameHeaderBytes + 10), at);
  if (bytes.length < frameHeaderBytes || bytes.readUInt32LE(0) !== FrameType.entry) return null;
  return indexOfEntry(bytes.subarray(frameHeaderBytes));
}

async function isOneFlipAway({ handle }: SegmentFile, start: number, commit: number) {
  const length = commit - start;
  if (length === 0 || length > maxFlipSearchBytes) return false;
  const bytes = await readAt(handle, Buffer.alloc(length + frameHeaderBytes), start);
  const [crc, stated] = [continueCrc(0, bytes.subarray(0, length)), bytes.readUInt32LE(length + 4)];
  if (bytes.readUInt32LE(length) !== FrameType.commit) return crc === stated;
  return hasAtMostOneBit(crc ^ stated) || isOneBitApart(crc, stated, length);
}

function hasAtMostOneBit(bits: number): boolean {
  return (bits & (bits - 1)) === 0;
}
