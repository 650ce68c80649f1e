/**
 * Writes a stream of sections as the bytes of an image. A few frames are compressed while the one
 * before them is written. Memory holds only these frames and the one that is being filled.
 */

import { assert, fail } from '../../core/errors.ts';
import { pack } from '../bulk/lz4.ts';
import { Blake3Hasher, crc32c } from '../bulk/native-packages.ts';
import { requireKept } from '../snapshots/snapshot-listing.ts';
import type { TimeFormat } from '../time-format.ts';
import {
  ByteWriter,
  encodeMeta,
  encodeSnapshotFile,
  encodeSnapshotMeta,
} from './format/canonical-encoding.ts';
import {
  encodeImageHeader,
  encodeLeftOut,
  encodeTrailer,
  frameHeaderBytes,
  integrityContext,
  isBulk,
  listingSections,
  lz4Flag,
  maxPlainBytes,
  minorOf,
  plainFlagsOf,
  Section,
  sectionVersion,
  writeFrameHeader,
  writePreamble,
  type ImageHeader,
} from './format/image-format.ts';
import { addBytes, addEntries, ChunkMemory, finishChunk } from './format/log-chunks.ts';
import type { ImageSink } from './image-sink.ts';
import type { StateCounts, StateDigest, StateSection, StateStream } from './state-section.ts';

/**
 * How many frames libuv's threads compress while another is written. With this many, two threads
 * never wait for the main thread. More would only use more memory.
 */
const framesAhead = 3;

/** A frame whose stored bytes are being made. */
interface PendingFrame {
  readonly section: number;
  readonly content: Buffer;
  /** Null if the content is stored uncompressed. */
  readonly packed: Promise<Buffer | null>;
}

export interface WrittenImage {
  readonly digest: StateDigest;
  readonly counts: StateCounts;
  readonly imageBytes: number;
}

export interface WriteImageOptions {
  readonly header: ImageHeader;
  readonly sink: ImageSink;
  readonly timeFormat?: TimeFormat | null;
  readonly leftOut?: readonly string[];
  /** Whether the snapshot has unlisted or absent files: the version comes first in the image. */
  readonly keepsListing?: boolean;
}

/**
 * Writes the whole image; does not finish the sink.
 * @throws `limit.exceeded` for metadata that no frame holds; what stream and sink throw
 */
export async function writeImage(
  stream: StateStream,
  options: WriteImageOptions,
): Promise<WrittenImage> {
  const frames = new FrameWriter(options.sink);
  const { header, timeFormat, leftOut = [], keepsListing = false } = options;
  await frames.begin(
    Math.max(
      leftOut.length > 0 ? minorOf(Section.LEFT_OUT) : 0,
      keepsListing ? minorOf(Section.UNLISTED_FILE) : 0,
      timeFormat ? minorOf(Section.TIME_FORMAT) : 0,
    ),
  );
  await frames.plain(Section.HEADER, encodeImageHeader(header));
  if (timeFormat) await frames.plain(Section.TIME_FORMAT, Buffer.from(timeFormat));
  if (leftOut.length > 0) await frames.plain(Section.LEFT_OUT, encodeLeftOut(leftOut));
  const sections = new SectionWriter(frames);
  for await (const section of stream) {
    if (section.kind === 'file') requireKept(options, section.file);
    if (section.kind !== 'end') {
      await sections.write(section);
      continue;
    }
    await sections.finish();
    const { counts, digest } = section;
    await frames.end({ counts, digests: { root: digest.root, ...digest.parts } });
    return { digest, counts, imageBytes: frames.bytes };
  }
  throw fail('image.corrupt', { offset: frames.bytes, reason: 'its state ended early' });
}

/** Turns sections into frames, each chunked by its own rule. */
class SectionWriter {
  readonly #frames: FrameWriter;
  readonly #memory = new ChunkMemory(framesAhead);

  constructor(frames: FrameWriter) {
    this.#frames = frames;
  }

  async write(section: Exclude<StateSection, { kind: 'end' }>): Promise<void> {
    switch (section.kind) {
      case 'range': {
        const range = new ByteWriter().i64(section.firstIndex).i64(section.lastIndex);
        return this.#frames.plain(Section.RANGE, range.finish());
      }
      case 'meta':
        return this.#frames.plain(Section.META, encodeMeta(section.meta));
      case 'entries':
        return this.#chunks(Section.LOG, addEntries(this.#memory, section.batch));
      case 'snapshot': {
        await this.#chunks(Section.LOG, finishChunk(this.#memory));
        const content = new ByteWriter().optional(section.meta && encodeSnapshotMeta(section.meta));
        return this.#frames.plain(Section.SNAPSHOT, content.finish());
      }
      case 'file': {
        await this.finish();
        const { listing } = section.file;
        const kind = listing === undefined ? Section.FILE : listingSections[listing];
        return this.#frames.plain(kind, encodeSnapshotFile(section.file));
      }
      case 'fileBytes':
        return this.#chunks(Section.FILE_BYTES, addBytes(this.#memory, section.bytes));
    }
  }

  /** Ends the file that is being written. */
  async finish(): Promise<void> {
    await this.#chunks(Section.FILE_BYTES, finishChunk(this.#memory));
  }

  async #chunks(section: number, chunks: Iterable<Buffer>): Promise<void> {
    for (const chunk of chunks) await this.#frames.bulk(section, chunk);
  }
}

/** Numbers, compresses, checksums and writes frames, in order. */
class FrameWriter {
  readonly #sink: ImageSink;
  readonly #integrity = Blake3Hasher.newDeriveKey(integrityContext);
  readonly #pending: PendingFrame[] = [];
  #sequence = 0n;
  bytes = 0;

  constructor(sink: ImageSink) {
    this.#sink = sink;
  }

  async begin(minor: number): Promise<void> {
    const preamble = writePreamble(minor);
    this.#integrity.update(preamble);
    await this.#write(preamble);
  }

  async plain(section: number, content: Buffer): Promise<void> {
    if (content.length > maxPlainBytes) throw tooLarge(content.length);
    await this.#enqueue({ section, content, packed: Promise.resolve(null) });
  }

  async bulk(section: number, content: Buffer): Promise<void> {
    const packed = pack(content);
    // Its failure belongs to the await in #drain; until then it is not unhandled.
    packed.catch(() => {});
    await this.#enqueue({ section, content, packed });
  }

  async end(trailer: {
    counts: StateCounts;
    digests: Record<'root' | 'log' | 'meta' | 'snapshot', string>;
  }): Promise<void> {
    await this.#drain(0);
    const integrity = this.#integrity.digestBuffer();
    await this.plain(Section.END, encodeTrailer({ ...trailer, integrity }));
    await this.#drain(0);
  }

  async #enqueue(frame: PendingFrame): Promise<void> {
    this.#pending.push(frame);
    await this.#drain(framesAhead);
  }

  async #drain(left: number): Promise<void> {
    while (this.#pending.length > left) {
      const frame = this.#pending.shift();
      assert(frame !== undefined, 'a longer queue is not empty');
      await this.#writeFrame(frame, await frame.packed);
    }
  }

  async #writeFrame({ section, content }: PendingFrame, packed: Buffer | null): Promise<void> {
    const stored = packed ?? content;
    const head = Buffer.alloc(frameHeaderBytes);
    writeFrameHeader(head, {
      section,
      version: sectionVersion,
      flags: packed === null ? plainFlagsOf(section) : lz4Flag,
      sequence: this.#sequence,
      contentBytes: content.length,
      storedBytes: stored.length,
      storedCrc: crc32c(stored),
    });
    this.#sequence += 1n;
    this.#integrity.update(head);
    if (!isBulk(section)) this.#integrity.update(stored);
    await this.#write(head);
    await this.#write(stored);
  }

  async #write(bytes: Buffer): Promise<void> {
    this.bytes += bytes.length;
    await this.#sink.write(bytes);
  }
}

function tooLarge(actualBytes: number): Error {
  return fail('limit.exceeded', {
    family: 'image',
    what: 'metadata',
    limit: `at most ${maxPlainBytes} bytes`,
    actual: `${actualBytes} bytes`,
  });
}
