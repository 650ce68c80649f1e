/**
 * Reads a run of records from a segment. The native addon reads, checks, converts and hashes them
 * in one call, on another thread. Records that it refuses are read again and checked here.
 */
import { nativePart, type NativeRun } from '../../../bulk/native-addon.ts';
import { batchOfRun, offsetAt, sliceBatch, type EntryBatch } from '../../../entry-batch.ts';
import type { FileHandle } from '../../../files/file-layer.ts';
import { recordOffsetsIn, toBatch, type SegmentPiece } from '../format/record-batch.ts';
import { refuseSegment } from './segment-scan.ts';

export interface RunRequest {
  /** For messages. */
  readonly path: string;
  /** Where the run's first record begins in the file. */
  readonly offset: number;
  /** Filled from there on. */
  readonly target: Buffer;
  readonly firstIndex: bigint;
  readonly maxCount: number;
  /** As in ReadOptions. */
  readonly statesPayloads: boolean;
  readonly hashesLeaves: boolean;
}

export interface ReadRun {
  readonly piece: SegmentPiece;
  /** Whole records, and their bytes; 0 where the first is larger than the piece. */
  readonly count: number;
  readonly bytes: number;
  /** Whether a CONFIGURATION may be among them. */
  readonly mayConfigure: boolean;
  /**
   * The records from the given one on as a batch that shares the piece's bytes. Call it only once.
   * @throws `data.corrupt` for a payload that differs from its checksum
   */
  readonly entriesFrom: (skip: number) => EntryBatch;
}

/** @throws `data.corrupt` for a damaged header, or a file that has become shorter */
export async function readRun(
  file: FileHandle,
  request: RunRequest,
  native = nativePart,
): Promise<ReadRun> {
  const { path, offset, target, firstIndex, maxCount, statesPayloads, hashesLeaves } = request;
  const { descriptor } = file;
  if (native !== null && descriptor !== undefined) {
    const run = await native.readRecords(descriptor, target, {
      position: offset,
      firstIndex,
      maxCount: Math.min(maxCount, 0xffffffff),
      statesPayloads,
      hashesLeaves,
    });
    if (run !== null) return nativeRun(request, run);
  }
  await fill(file, request);
  const piece = { bytes: target, path, offset };
  const offsets = recordOffsetsIn(piece, maxCount);
  return {
    piece,
    count: offsets.length - 1,
    bytes: offsets.at(-1) ?? 0,
    mayConfigure: true,
    entriesFrom: (skip) => {
      const run = { firstIndex: firstIndex + BigInt(skip), statesPayloads };
      return toBatch(piece, { offsets: offsets.subarray(skip), ...run });
    },
  };
}

function nativeRun(request: RunRequest, run: NativeRun): ReadRun {
  const { path, offset, target: bytes, firstIndex } = request;
  const batch = batchOfRun(bytes, firstIndex, run);
  const { count } = batch;
  return {
    piece: { bytes, path, offset },
    count,
    bytes: offsetAt(batch, count),
    mayConfigure: run.hasConfiguration,
    entriesFrom: (skip) => sliceBatch(batch, skip, count),
  };
}

async function fill(file: FileHandle, { path, offset, target }: RunRequest): Promise<void> {
  let filled = 0;
  while (filled < target.length) {
    const got = await file.read(target, filled, target.length - filled, offset + filled);
    if (got === 0) refuseSegment(path, offset + filled, 'the file has become shorter');
    filled += got;
  }
}
