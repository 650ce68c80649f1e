/**
 * What a power loss leaves of a write to the open segment: zeros where its bytes did not reach the
 * disk. braft refuses such a file. An opening for writing truncates it.
 */
import type { FileHandle } from '../../../files/file-layer.ts';
import { isPayloadIntact, readUint32, recordHeaderBytes } from '../format/record.ts';
import { endMark, mostReservedWriteBytes, reservedBytes } from './reserved-space.ts';
import type { RecordOffsets } from './segment.ts';

/** Bytes of one read. */
const pieceBytes = 1024 * 1024;

/** The term, at the start of a header. It is 0 only in an end mark. */
const termBytes = 8;

/** The unit that every disk writes atomically. */
const sectorBytes = 512;

/**
 * Whether the bytes after the good headers are the remains of a write that was never durable. Its
 * records with incomplete payloads are removed from `offsets`.
 */
export async function isTornWrite(
  file: FileHandle,
  fileBytes: number,
  offsets: RecordOffsets,
): Promise<boolean> {
  const { end } = offsets;
  const hasSpace = fileBytes % reservedBytes === 0;
  // A part of a header may be there, or the remains of an end mark.
  const from = hasSpace ? end + recordHeaderBytes : end;
  // Zeros come first, because an end mark begins with them too.
  if (from >= fileBytes || !(await isZeroTail(file, from, fileBytes)))
    return hasSpace && isEndMarkCut(file, end);
  if (hasSpace) await dropTorn(file, offsets);
  return true;
}

/**
 * Whether the end mark at `end` spans two sectors, and the write that was to replace it has reached
 * the disk only from the second sector on. No record begins like an end mark, with term 0.
 */
async function isEndMarkCut(file: FileHandle, end: number): Promise<boolean> {
  const kept = sectorBytes - (end % sectorBytes);
  if (kept < termBytes || kept >= endMark.length) return false;
  const found = await readBytes(file, end, kept);
  return Buffer.compare(found, endMark.subarray(0, kept)) === 0;
}

async function isZeroTail(file: FileHandle, from: number, fileBytes: number): Promise<boolean> {
  const piece = Buffer.alloc(Math.min(pieceBytes, fileBytes - from));
  for (let at = from; at < fileBytes;) {
    const got = await file.read(piece, 0, Math.min(piece.length, fileBytes - at), at);
    if (got === 0) break;
    if (!piece.subarray(0, got).every((byte) => byte === 0)) return false;
    at += got;
  }
  return true;
}

/** Checks the records that the last write may include. Earlier ones were durable when it began. */
async function dropTorn(file: FileHandle, offsets: RecordOffsets): Promise<void> {
  if (offsets.count === 0) return;
  const from = offsets.end - mostReservedWriteBytes;
  let before = offsets.floor(offsets.count - 1);
  while (before.position > 0 && before.offset > from) before = offsets.floor(before.position - 1);
  let at = before.offset;
  for (let { position } = before; position < offsets.count; position += 1) {
    const header = await readBytes(file, at, recordHeaderBytes);
    const bytes = recordHeaderBytes + readUint32(header, 12);
    if (at >= from && !isPayloadIntact(await readBytes(file, at, bytes), 0)) {
      offsets.cut(position, at);
      return;
    }
    at += bytes;
  }
}

async function readBytes(file: FileHandle, at: number, length: number): Promise<Buffer> {
  const bytes = Buffer.alloc(length);
  for (let done = 0; done < length;) {
    const got = await file.read(bytes, done, length - done, at + done);
    if (got === 0) break;
    done += got;
  }
  return bytes;
}
