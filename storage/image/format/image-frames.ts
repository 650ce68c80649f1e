/**
 * Reads the frames of an image one after the other. The checksums of a frame's header and of its
 * stored bytes are checked before its content is used. The next is read meanwhile.
 */

import { ownMemory, PieceSlots } from '../../bulk/buffer-pool.ts';
import { Blake3Hasher, crc32c } from '../../bulk/native-packages.ts';
import { runChecksums } from '../../bulk/run-checksums.ts';
import type { ByteCursor } from '../image-source.ts';
import {
  corrupt,
  decodeTrailer,
  frameHeaderBytes,
  ignorableFlag,
  imageMinor,
  minorOf,
  integrityContext,
  isBulk,
  lz4Flag,
  maxChunkBytes,
  plainFlagsOf,
  preambleBytes,
  readFrameHeader,
  readPreamble,
  Section,
  sectionVersion,
  unsupported,
  type FrameHeader,
} from './image-format.ts';

/**
 * One frame, its checksums verified. The stored bytes have their own memory, or are valid as long
 * as {@link FrameMemory} says.
 */
export interface Frame extends FrameHeader {
  readonly offset: number;
  readonly stored: Buffer;
  /**
   * The checksums of the stored entries, if they were requested and the frame holds whole entries.
   */
  readonly payloadCrc32c: Uint32Array | null;
}

export interface ReadImageOptions {
  /**
   * The consumer is done with a batch of entries when it requests the section after the next, so
   * its memory is reused. That holds for a consumer behind `prefetch` that is done with each
   * section when it requests the next.
   */
  readonly passing?: boolean;
  /**
   * Batches include `payloadCrc32c` if it is cheaper to compute here than later. For uncompressed
   * content, a frame's checksum follows from those of the payloads.
   */
  readonly payloadCrc32c?: boolean;
}

/**
 * Known frames in order, ending with an END whose hash of everything before it is correct.
 * @throws `image.corrupt` naming the byte offset; `image.unsupported-version`
 */
export async function* readFrames(
  cursor: ByteCursor,
  options: ReadImageOptions & { readonly memory: FrameMemory },
): AsyncGenerator<Frame> {
  const integrity = Blake3Hasher.newDeriveKey(integrityContext);
  const preamble = Buffer.alloc(preambleBytes);
  await cursor.fill(preamble);
  const minor = readPreamble(preamble);
  integrity.update(preamble);
  const head = Buffer.alloc(frameHeaderBytes);
  await cursor.fill(head);
  let pending = beginFrame(cursor, options.memory, { head, sequence: 0n });
  try {
    for (;;) {
      const read = await pending;
      const { header, bytes } = read;
      const last = header.section === Section.END;
      const next = { head: bytes.subarray(header.storedBytes), sequence: header.sequence + 1n };
      // Read ahead while this frame is checked and used.
      if (!last) pending = beginFrame(cursor, options.memory, next);
      const frame = checkedFrame(read, options);
      if (last) {
        requireIntegrity(frame, integrity.digestBuffer());
        if (!(await cursor.atEnd())) throw corrupt(cursor.offset, 'there are bytes after its end');
        yield frame;
        return;
      }
      integrity.update(read.head);
      if (!isBulk(header.section)) integrity.update(frame.stored);
      if (isKnown(frame, minor)) yield frame;
    }
  } finally {
    await pending.catch(() => {});
  }
}

/** One frame as it was read: its header is checked, nothing else. */
interface RawFrame {
  readonly header: FrameHeader;
  readonly head: Buffer;
  readonly offset: number;
  /**
   * The stored bytes and, except for the last frame, the next frame's header. This needs one read
   * per frame.
   */
  readonly bytes: Buffer;
}

/** Its failure is thrown where it is awaited, and is not unhandled until then. */
function beginFrame(
  cursor: ByteCursor,
  memory: FrameMemory,
  due: { readonly head: Buffer; readonly sequence: bigint },
): Promise<RawFrame> {
  const frame = readFrame(cursor, memory, due);
  frame.catch(() => {});
  return frame;
}

async function readFrame(
  cursor: ByteCursor,
  memory: FrameMemory,
  due: { readonly head: Buffer; readonly sequence: bigint },
): Promise<RawFrame> {
  const offset = cursor.offset - frameHeaderBytes;
  // Its memory may be used again.
  const head = Buffer.from(due.head);
  const header = readFrameHeader(head, offset);
  if (header.sequence !== due.sequence) {
    throw corrupt(offset, `found frame ${header.sequence} instead of frame ${due.sequence}`);
  }
  const last = header.section === Section.END;
  const bytes = memory.take(header, header.storedBytes + (last ? 0 : frameHeaderBytes));
  await cursor.fill(bytes);
  return { header, head, offset, bytes };
}

/** @throws `image.corrupt` when what it stores is not what its header says */
function checkedFrame({ header, offset, bytes }: RawFrame, options: ReadImageOptions): Frame {
  const stored = bytes.subarray(0, header.storedBytes);
  const isPlainLog = header.section === Section.LOG && !(header.flags & lz4Flag);
  const isWanted = options.payloadCrc32c === true && isPlainLog;
  const run = isWanted ? runChecksums(stored) : null;
  if ((run?.whole ?? crc32c(stored)) !== header.storedCrc) {
    throw corrupt(offset + frameHeaderBytes, 'the checksum of a frame is wrong');
  }
  return { ...header, offset, stored, payloadCrc32c: run?.payloads ?? null };
}

/**
 * Memory for the stored bytes of frames, reused once they are no longer needed. The
 * consumer holds one frame while others are read, and never sees the many parts of a large entry.
 * The reader therefore reports what has become of each frame. Compressed file content is
 * decompressed at once, so two alternating slots are enough.
 */
export class FrameMemory {
  /** The slots for log frames; null if the consumer keeps what it gets. */
  readonly #stored: PieceSlots | null;
  readonly #compressed: Buffer[] = [];
  #taken = 0;

  constructor({ passing = false }: ReadImageOptions) {
    this.#stored = passing ? new PieceSlots(maxChunkBytes + frameHeaderBytes) : null;
  }

  /** Returns memory for a frame with `header`. */
  take(header: FrameHeader, bytes: number): Buffer {
    const isLog = header.section === Section.LOG;
    if (isLog && this.#stored !== null) return this.#stored.take(bytes);
    if (header.flags & lz4Flag && !isLog) return this.#inTurn(bytes);
    return ownMemory(bytes);
  }

  /** @param isGiven whether the consumer gets a batch that refers to the stored bytes */
  decoded(frame: Frame, isGiven: boolean): void {
    if (frame.section === Section.LOG) this.#stored?.[isGiven ? 'give' : 'putBack'](frame.stored);
  }

  #inTurn(bytes: number): Buffer {
    this.#taken = 1 - this.#taken;
    this.#compressed[this.#taken] ??= Buffer.allocUnsafeSlow(maxChunkBytes + frameHeaderBytes);
    return (this.#compressed[this.#taken] as Buffer).subarray(0, bytes);
  }
}

function requireIntegrity(frame: Frame, actual: Buffer): void {
  const { integrity } = decodeTrailer(frame.stored, frame.offset);
  if (!actual.equals(integrity)) {
    throw corrupt(frame.offset, 'the hash of its content is wrong');
  }
}

/** Whether this reader decodes the section; false for one that may be skipped (IMG-4). */
function isKnown(frame: Frame, minor: number): boolean {
  const sections: readonly number[] = Object.values(Section);
  const known = sections.includes(frame.section) && frame.version === sectionVersion;
  const isPlain = frame.flags === plainFlagsOf(frame.section) && minor >= minorOf(frame.section);
  if (known && (isPlain || (frame.flags === lz4Flag && isBulk(frame.section)))) return true;
  if (minor > imageMinor && !known && (frame.flags & ignorableFlag) !== 0) return false;
  const what = `section ${frame.section} of version ${frame.version} with flags ${frame.flags}`;
  if (minor > imageMinor) throw unsupported(`1.${minor} with ${what} at byte ${frame.offset}`);
  throw corrupt(frame.offset, `${what} is unknown`);
}
