/** Reads entries from segments in large pieces. The next piece is read while one is processed. */
import { join } from 'node:path';

import { fail } from '../../../../core/errors.ts';
import { decodeConfiguration } from '../../../braft-payloads/configuration.ts';
import { ownMemory, PieceSlots } from '../../../bulk/buffer-pool.ts';
import { EntryType, payloadAt, typeOffset, type EntryBatch } from '../../../entry-batch.ts';
import { isErrno } from '../../../files/durable-files.ts';
import type { FileHandle, FileLayer } from '../../../files/file-layer.ts';
import { readAt } from '../../../files/read-at.ts';
import { recordOffsetsIn, toBatch, type SegmentPiece } from '../format/record-batch.ts';
import { readUint32, recordHeaderBytes } from '../format/record.ts';
import { firstIndexOf } from '../format/segment-name.ts';
import { openSegment, walkDeferred } from './load-log.ts';
import { refuseSegment } from './segment-scan.ts';
import type { Segment } from './segment.ts';

/** The log as a reader needs it; it may change while it is read. */
export interface ReadableLog {
  readonly files: FileLayer;
  readonly directory: string;
  /** Closed ones in order, then the open one. */
  readonly segments: readonly Segment[];
  readonly firstIndex: bigint;
  readonly lastIndex: bigint;
  /** Raised before entries are removed from the end. */
  readonly generation: number;
  /** Resolves when no removal of entries from the end is in progress. */
  settled(): Promise<void>;
}

export interface ReadRange {
  readonly from: bigint;
  readonly to: bigint;
  readonly maxBytes: number;
  /** As in ReadOptions. */
  readonly passing: boolean;
  /** As in ReadOptions. */
  readonly statesPayloads: boolean;
}

/**
 * Entries `from..to`, checked. What a mutation removes meanwhile is either read or refused.
 * @throws `data.corrupt`, `log.out-of-range`
 */
export async function* readLog(log: ReadableLog, range: ReadRange): AsyncGenerator<EntryBatch> {
  const newSlots = () => (range.passing ? new PieceSlots(range.maxBytes) : null);
  let slots = newSlots();
  let next = range.from;
  while (next <= range.to) {
    await log.settled();
    const { generation } = log;
    try {
      for await (const batch of readOneSegment(log, { ...range, from: next, slots })) {
        if (log.generation !== generation) {
          // An abandoned read does not track which slots it has taken.
          slots = newSlots();
          break;
        }
        slots?.give(batch.bytes);
        yield batch;
        next = batch.firstIndex + BigInt(batch.count);
      }
    } catch (error) {
      // A prefix truncation may have removed the segment before it was opened.
      if (next < log.firstIndex) throw notFound(log, next);
      // Entries may have been replaced during the read. If so, look them up again.
      if (log.generation === generation) throw error;
      slots = newSlots();
    }
  }
}

/**
 * As braft looks an index up: in the open segment if it reaches down to it, else in the closed
 * ones.
 */
function findSegment(log: ReadableLog, index: bigint): Segment | null {
  const { segments } = log;
  const newest = segments.at(-1);
  if (newest?.open && index >= newest.first) return index <= newest.last ? newest : null;
  let low = 0;
  let high = segments.length - 1;
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if ((segments[middle]?.first ?? index) <= index) low = middle;
    else high = middle - 1;
  }
  const found = segments[low];
  return found !== undefined && index >= found.first && index <= found.last ? found : null;
}

/** The last index that is read from the segment. Where segments overlap, the open one wins. */
function lastReadFrom(log: ReadableLog, segment: Segment): bigint {
  const newest = log.segments.at(-1);
  const overlaps = newest !== undefined && newest !== segment && newest.first <= segment.last;
  return overlaps ? newest.first - 1n : segment.last;
}

interface SlottedRange extends ReadRange {
  /** If null, every piece gets its own memory. */
  readonly slots: PieceSlots | null;
}

async function* readOneSegment(log: ReadableLog, range: SlottedRange): AsyncGenerator<EntryBatch> {
  const { from } = range;
  const segment = findSegment(log, from);
  if (segment === null) throw notFound(log, from);
  if (segment.deferred && from !== segment.first) await walkDeferred(log.files, segment);
  const last = lastReadFrom(log, segment);
  const to = range.to < last ? range.to : last;
  const file = await (segment.deferred
    ? openSegment(log.files, segment.path)
    : openSegmentFile(log.files, segment));
  try {
    yield* readRecords({ ...range, files: log.files, file, segment, to });
  } catch (error) {
    // The walk that the opening skipped gives a more exact error.
    if (segment.deferred) await walkDeferred(log.files, segment);
    throw error;
  } finally {
    await file.close();
  }
}

function notFound(log: ReadableLog, index: bigint): Error {
  const { firstIndex: first, lastIndex: last, directory } = log;
  if (index < first || index > last) {
    return fail('log.out-of-range', { instance: directory, index, first, last });
  }
  return fail('data.corrupt', {
    file: directory,
    offset: 0,
    reason: `no segment has index ${index}`,
  });
}

/** Each lookup finds the segment, unless it is renamed at that moment. */
const looksForSegment = 10;

/**
 * A segment may be renamed (closed, or opened again) before it is opened. Its new name says where
 * it ends by then, which only the directory knows.
 */
async function openSegmentFile(files: FileLayer, segment: Segment): Promise<FileHandle> {
  const { directory, first } = segment;
  const open = async (path: string) => {
    try {
      return await files.open(path, 'read');
    } catch (error) {
      if (isErrno(error, 'ENOENT')) return null;
      throw error;
    }
  };
  let file = await open(segment.path);
  for (let look = 0; file === null && look < looksForSegment; look += 1) {
    const name = (await files.list(directory)).find((one) => firstIndexOf(one) === first);
    if (name !== undefined) file = await open(join(directory, name));
  }
  return file ?? files.open(segment.path, 'read');
}

/** Whether braft can parse every CONFIGURATION among them. */
function configurationsParse(batch: EntryBatch): boolean {
  // This visits every entry, so it avoids a call per entry.
  const { bytes, offsets, count } = batch;
  for (let i = 0; i < count; i += 1) {
    if (bytes[(offsets[i] as number) + typeOffset] !== EntryType.CONFIGURATION) continue;
    if (decodeConfiguration(payloadAt(batch, i)) === null) return false;
  }
  return true;
}

interface RecordRange extends SlottedRange {
  readonly files: FileLayer;
  readonly file: FileHandle;
  readonly segment: Segment;
}

async function* readRecords(range: RecordRange): AsyncGenerator<EntryBatch> {
  const { segment, from, to, statesPayloads } = range;
  const { offsets, path, deferred } = segment;
  const start = offsets.floor(segment.position(from));
  const limit = deferred ? await range.file.size() : offsets.ceiling(segment.position(to));
  const fetch = async (offset: number, wanted = range.maxBytes): Promise<SegmentPiece> => {
    const length = Math.min(wanted, limit - offset);
    const bytes = range.slots?.take(length) ?? ownMemory(length);
    const { length: got } = await readAt(range.file, bytes, offset);
    if (got < length) refuseSegment(path, offset + got, 'the file has become shorter');
    return { bytes, path, offset };
  };
  let index = segment.first + BigInt(start.position);
  let pending = fetch(start.offset);
  try {
    while (index <= to) {
      const piece = await pending;
      const records = recordOffsetsIn(piece, Number(to - index) + 1);
      const count = records.length - 1;
      if (count === 0) {
        const wanted = oneRecordBytes(piece);
        if (piece.offset + wanted > limit)
          refuseSegment(path, piece.offset, 'a record is truncated');
        range.slots?.putBack(piece.bytes);
        pending = fetch(piece.offset, wanted);
        continue;
      }
      const next = index + BigInt(count);
      const end = piece.offset + (records[count] as number);
      if (next <= to) pending = startEarly(fetch(end));
      const skip = index < from ? Math.min(Number(from - index), count) : 0;
      const run = { offsets: records.subarray(skip), firstIndex: index + BigInt(skip) };
      const batch = skip < count ? toBatch(piece, { ...run, statesPayloads }) : null;
      if (deferred && batch !== null) {
        // Bytes after the last record may be an extra record.
        const isWhole = next <= segment.last || end === limit;
        if (!isWhole || !configurationsParse(batch)) await walkDeferred(range.files, segment);
      }
      if (batch === null) range.slots?.putBack(piece.bytes);
      else yield batch;
      index = next;
    }
  } finally {
    // The file is closed next: no read may still use it.
    await pending.catch(() => {});
  }
}

/** Starts a read whose failure surfaces only when it is awaited, which may be never. */
function startEarly(read: Promise<SegmentPiece>): Promise<SegmentPiece> {
  read.catch(() => {});
  return read;
}

/** Bytes of the piece's first record, which is larger than the piece. */
function oneRecordBytes(piece: SegmentPiece): number {
  const { bytes } = piece;
  if (bytes.length < recordHeaderBytes) return recordHeaderBytes;
  const needed = recordHeaderBytes + readUint32(bytes, 12);
  if (needed <= bytes.length) refuseSegment(piece.path, piece.offset, 'a record cannot be read');
  return needed;
}

/** The byte at which record `position` of the segment begins; `count` gives the end. */
export async function recordOffset(
  file: FileHandle,
  segment: Segment,
  position: number,
): Promise<number> {
  if (position >= segment.offsets.count) return segment.offsets.end;
  const header = Buffer.alloc(recordHeaderBytes);
  let { position: at, offset } = segment.offsets.floor(position);
  for (; at < position; at += 1) {
    const got = await file.read(header, 0, header.length, offset);
    if (got < header.length) refuseSegment(segment.path, offset, 'the file has become shorter');
    offset += recordHeaderBytes + readUint32(header, 12);
  }
  return offset;
}
