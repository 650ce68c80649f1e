/** The segments of raft-wal's directory as one log, for reading. */
import { join } from 'node:path';

import { ownMemory } from '../../../bulk/buffer-pool.ts';
import type { ReadOptions } from '../../../contracts.ts';
import type { EntryBatch } from '../../../entry-batch.ts';
import { isErrno } from '../../../files/durable-files.ts';
import type { FileLayer, FileOpenMode } from '../../../files/file-layer.ts';
import { BatchBuilder, LogFields } from '../log-payload.ts';
import { requireStored, type LogRange } from '../raft-store.ts';
import { readAt } from '../../../files/read-at.ts';
import { readLE } from '../words.ts';
import { decodeEntry } from './entry-codec.ts';
import { frameHeaderBytes, FrameType } from './frames.ts';
import { segmentName, type SegmentInfo, type SegmentList } from './segment-list.ts';
import { damagedAt, scanSealed, type Scan, type SegmentFile } from './segment-scan.ts';

/** A sealed segment is scanned, and so checked, before its entries are read. */
const keptScans = 3;

/** An entry in canonical form is at most this much longer than its frame. */
const maxGrowth = 16;

export class WalLog {
  readonly directory: string;
  /** The durable list, and the intact batches of its open segment. A writer replaces both. */
  list: SegmentList;
  tail: Scan = { positions: [], end: 0, indexStart: 0 };
  readonly #files: FileLayer;
  readonly #instance: string;
  readonly #scans = new Map<bigint, Scan>();

  constructor(where: { files: FileLayer; directory: string; instance: string }, list: SegmentList) {
    this.directory = where.directory;
    this.list = list;
    this.#files = where.files;
    this.#instance = where.instance;
  }

  get range(): LogRange | null {
    const [head, end] = [this.list.segments[0], this.list.segments.at(-1)];
    if (head === undefined || end === undefined) return null;
    const last = this.lastIndexOf(end);
    return last < head.minIndex ? null : { first: head.minIndex, last };
  }

  lastIndexOf({ sealTime, maxIndex, baseIndex }: SegmentInfo): bigint {
    return sealTime === null ? baseIndex + BigInt(this.tail.positions.length) - 1n : maxIndex;
  }

  pathOf(info: SegmentInfo): string {
    return join(this.directory, segmentName(info));
  }

  /** The caller closes its handle. */
  async openSegment(info: SegmentInfo, mode: FileOpenMode): Promise<SegmentFile> {
    const path = this.pathOf(info);
    return { path, info, handle: await this.#files.open(path, mode) };
  }

  async *read(
    from: bigint,
    to: bigint,
    options: Required<ReadOptions>,
  ): AsyncGenerator<EntryBatch> {
    const builder = new BatchBuilder(from, options);
    const memory = { bytes: Buffer.alloc(0) as Buffer };
    while (builder.nextIndex <= to) {
      const index = builder.nextIndex;
      requireStored(this.#instance, this.range, index);
      const { list, tail } = this;
      const info = list.segments.findLast(({ baseIndex }) => baseIndex <= index) as SegmentInfo;
      const last = to < this.lastIndexOf(info) ? to : this.lastIndexOf(info);
      const segment = await this.openSegment(info, 'read').catch((error: unknown) => {
        if (!isErrno(error, 'ENOENT')) throw error;
        if (this.list !== list) return null;
        throw damagedAt({ path: this.pathOf(info) }, 0, 'the segment is missing');
      });
      if (segment === null) continue;
      try {
        const scan = info.sealTime === null ? tail : await this.#scanOf(segment);
        do {
          await readPiece({ segment, scan, builder, last, maxBytes: options.maxBytes, memory });
          yield builder.take() as EntryBatch;
        } while (builder.nextIndex <= last && this.list === list);
      } finally {
        await segment.handle.close();
      }
    }
  }

  async #scanOf(segment: SegmentFile): Promise<Scan> {
    const { id } = segment.info;
    const scan = this.#scans.get(id) ?? (await scanSealed(segment));
    this.#scans.delete(id);
    this.#scans.set(id, scan);
    for (const oldest of [...this.#scans.keys()].slice(0, -keptScans)) this.#scans.delete(oldest);
    return scan;
  }
}

/** Adds the next entries to the builder, one at least. */
async function readPiece(piece: {
  readonly segment: SegmentFile;
  readonly scan: Scan;
  readonly builder: BatchBuilder;
  readonly last: bigint;
  readonly maxBytes: number;
  readonly memory: { bytes: Buffer };
}): Promise<void> {
  const { segment, scan, builder, maxBytes, memory } = piece;
  const { baseIndex } = segment.info;
  const positionOf = (i: number) => scan.positions[i] ?? scan.end;
  const [first, limit] = [
    Number(builder.nextIndex - baseIndex),
    Number(piece.last - baseIndex) + 1,
  ];
  const start = positionOf(first);
  let end = first + 1;
  while (end < limit && positionOf(end + 1) - start + maxGrowth * (end + 1 - first) <= maxBytes) {
    end += 1;
  }
  const length = positionOf(end) - start;
  if (memory.bytes.length < length) memory.bytes = ownMemory(length + 4096);
  const bytes = await readAt(segment.handle, memory.bytes.subarray(0, length), start);
  const fields = new LogFields();
  for (let i = first; i < end; i += 1) {
    const payload = positionOf(i) - start + frameHeaderBytes;
    const isFrame = payload <= bytes.length && readLE(bytes, payload - 8) === FrameType.entry;
    const payloadEnd = isFrame ? payload + readLE(bytes, payload - 4) : Infinity;
    if (
      payloadEnd > bytes.length ||
      !decodeEntry(bytes, payload, payloadEnd, fields) ||
      !builder.isNext(fields.indexHigh, fields.indexLow)
    ) {
      throw damagedAt(segment, positionOf(i), `entry ${builder.nextIndex} is invalid`);
    }
    builder.add(fields, bytes);
  }
}
