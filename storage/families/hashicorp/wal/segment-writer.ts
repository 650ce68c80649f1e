/**
 * Appends to one segment, and seals it. Everything between two commits is one batch, so that after
 * a crash only the last batch can be torn, as the library assumes.
 */
import type { EntryBatch } from '../../../entry-batch.ts';
import type { FileHandle } from '../../../files/file-layer.ts';
import { LogFields } from '../log-payload.ts';
import { WriteBehind } from '../write-behind.ts';
import { writeLE } from '../words.ts';
import { encodedBytes, encodeEntry } from './entry-codec.ts';
import {
  commitFrame,
  continueCrc,
  frameBytes,
  frameHeaderBytes,
  FrameType,
  indexFrame,
  segmentHeader,
} from './frames.ts';
import type { SegmentInfo } from './segment-list.ts';
import type { Scan } from './segment-scan.ts';

/** The bytes of the entries' frames. */
export function framesBytes(batch: EntryBatch): number {
  const fields = new LogFields();
  let bytes = 0;
  for (let i = 0; i < batch.count; i += 1) {
    fields.readCanonical(batch, i);
    bytes += frameBytes(encodedBytes(fields));
  }
  return bytes;
}

export class SegmentWriter {
  /** The durable batches. It grows with each commit. */
  readonly scan: Scan;
  readonly #info: SegmentInfo;
  readonly #handle: FileHandle;
  readonly #output: WriteBehind;
  /** The entry frames, the end and the checksum of the batch in progress. */
  #positions: number[] = [];
  #end: number;
  #crc = 0;
  /** The header of the index frame, while it is not yet in the file. */
  #withheld: Buffer | null = null;

  /** The file must end where the scan does. */
  constructor(handle: FileHandle, info: SegmentInfo, scan: Scan) {
    this.scan = scan;
    this.#info = info;
    this.#handle = handle;
    this.#output = new WriteBehind(handle);
    this.#end = scan.end;
  }

  /** The size that the file would have if it were sealed now. */
  get sealedBytes(): number {
    return this.#end + frameBytes(4 * (this.scan.positions.length + this.#positions.length));
  }

  async append(batch: EntryBatch): Promise<void> {
    const fields = new LogFields();
    const header = this.#end === 0 ? segmentHeader(this.#info) : Buffer.alloc(0);
    const bytes = await this.#output.memory(header.length + framesBytes(batch));
    for (let i = 0, frame = header.copy(bytes); i < batch.count; i += 1) {
      fields.readCanonical(batch, i);
      const length = encodedBytes(fields);
      this.#positions.push(this.#end + frame);
      const start = writeLE(bytes, length, writeLE(bytes, FrameType.entry, frame));
      encodeEntry(fields, batch.bytes, bytes, start);
      frame += frameBytes(length);
      for (let at = start + length; at < frame; at += 1) bytes[at] = 0;
    }
    this.#crc = continueCrc(this.#crc, bytes);
    this.#write(bytes);
  }

  async commit(): Promise<void> {
    if (this.#positions.length === 0) return;
    this.#write(commitFrame(this.#crc));
    await this.#output.sync();
    for (const position of this.#positions) this.scan.positions.push(position);
    this.scan.end = this.#end;
    [this.#positions, this.#crc] = [[], 0];
  }

  /**
   * Makes the index durable, and returns its position for the list of segments. The library refuses
   * every append to an open segment that has an index frame. So the frame's header stays zero,
   * where the library's scan stops, until {@link finishSeal}. Reading a sealed segment does not
   * need it.
   */
  async beginSeal(): Promise<number> {
    await this.commit();
    if (this.scan.indexStart > 0) return this.scan.indexStart;
    const frame = indexFrame(this.scan.positions);
    this.#withheld = frame.subarray(0, frameHeaderBytes);
    this.#end += frameHeaderBytes;
    this.#write(
      Buffer.concat([frame.subarray(frameHeaderBytes), commitFrame(continueCrc(0, frame))]),
    );
    await this.#output.sync();
    return this.scan.end + frameHeaderBytes;
  }

  /** Call it when the list names the segment as sealed. */
  async finishSeal(): Promise<void> {
    if (this.#withheld === null) return;
    this.#output.write([{ bytes: this.#withheld, position: this.scan.end }]);
    await this.#output.sync();
  }

  async close(): Promise<void> {
    await this.#output.ended();
    await this.#handle.close();
  }

  #write(bytes: Buffer): void {
    this.#output.write([{ bytes, position: this.#end }]);
    this.#end += bytes.length;
  }
}
