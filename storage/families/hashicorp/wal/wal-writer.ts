/**
 * Changes raft-wal's log. Every change but an append takes effect with one transaction on the list
 * of segments. Before it, the index of a sealed segment and the file of a new one are made durable.
 * After it, files that the list no longer names are removed. The library removes those too.
 */
import { join } from 'node:path';

import { splitBatch, type EntryBatch } from '../../../entry-batch.ts';
import { removeTree } from '../../../files/durable-files.ts';
import type { FileLayer } from '../../../files/file-layer.ts';
import type { LogRange } from '../raft-store.ts';
import type { StableFile } from '../stable-file.ts';
import { pieceBytes } from '../write-behind.ts';
import { encodeSegmentList, idInName, segmentName, type SegmentInfo } from './segment-list.ts';
import { scanSealed, type Scan } from './segment-scan.ts';
import { SegmentWriter } from './segment-writer.ts';
import type { WalLog } from './wal-log.ts';

export const listBucket = 'wal-meta';
export const listKey = 'm';

export interface WalWriterParts {
  readonly files: FileLayer;
  readonly log: WalLog;
  readonly stable: StableFile;
  readonly segmentBytes: number;
}

export class WalWriter {
  readonly #parts: WalWriterParts;
  /** Null until the first {@link keep}. */
  #tail: SegmentWriter | null = null;
  /** A cut that waits for the stable keys of its mutation, to share their transaction. */
  #wanted: LogRange | null = null;

  constructor(parts: WalWriterParts) {
    this.#parts = parts;
  }

  keep(range: LogRange): void {
    this.#wanted = range;
  }

  async append(batch: EntryBatch): Promise<void> {
    await this.#commitList();
    const { log, segmentBytes } = this.#parts;
    for (const piece of splitBatch(batch, Math.min(pieceBytes, segmentBytes))) {
      const tail = this.#tail as SegmentWriter;
      await tail.append(piece);
      if (tail.sealedBytes < segmentBytes) continue;
      await tail.commit();
      await this.#change(log.range as LogRange, { seals: true });
    }
  }

  async commit(): Promise<void> {
    await this.#commitList();
    await this.#tail?.commit();
  }

  async close(): Promise<void> {
    await this.#tail?.close();
    this.#tail = null;
  }

  async #commitList(): Promise<void> {
    const wanted = this.#wanted;
    this.#wanted = null;
    if (wanted !== null) await this.#change(wanted, { seals: false });
    else if (this.#parts.stable.isChanged) await this.#parts.stable.commit();
  }

  async #change({ first, last }: LogRange, how: { readonly seals: boolean }): Promise<void> {
    const { files, log, stable } = this.#parts;
    await this.#tail?.commit();
    const isKept = (info: SegmentInfo) =>
      info.sealTime === null && log.tail.positions.length === 0
        ? info.baseIndex === last + 1n
        : first <= last && info.baseIndex <= last && log.lastIndexOf(info) >= first;
    const opened: SegmentWriter[] = [];
    try {
      const sealed: SegmentWriter[] = [];
      const segments: SegmentInfo[] = [];
      let tail: SegmentWriter | undefined;
      for (const found of log.list.segments.filter(isKept)) {
        const info = { ...found, minIndex: found.minIndex < first ? first : found.minIndex };
        const isOpen = info.sealTime === null;
        const end = log.lastIndexOf(info) < last ? log.lastIndexOf(info) : last;
        if (!isOpen && info.indexStart > 0) {
          segments.push({ ...info, maxIndex: end });
          continue;
        }
        const writer = (isOpen ? this.#tail : null) ?? (await this.#reopen(info, opened));
        if (isOpen && !how.seals && end === log.lastIndexOf(info) && writer.scan.indexStart === 0) {
          segments.push(info);
          tail = writer;
          continue;
        }
        const indexStart = await writer.beginSeal();
        segments.push({ ...info, maxIndex: end, indexStart, sealTime: info.sealTime ?? now() });
        sealed.push(writer);
      }
      let { nextId } = log.list;
      if (tail === undefined) {
        const info = this.#newSegment(nextId, last + 1n);
        const { handle } = await log.openSegment(info, 'create');
        opened.push((tail = new SegmentWriter(handle, info, emptyScan())));
        await files.syncDirectory(log.directory);
        segments.push(info);
        nextId += 1n;
      }
      const list = { nextId, segments };
      const value = encodeSegmentList(list);
      await (await stable.transaction()).bucket(listBucket).replace([{ key: listKey, value }]);
      const { scan } = tail;
      await stable.commit(() => void ([log.list, log.tail] = [list, scan]));
      if (this.#tail !== null) opened.push(this.#tail);
      this.#tail = tail;
      for (const writer of sealed) await writer.finishSeal();
      await this.#removeUnlisted();
    } finally {
      for (const writer of opened) if (writer !== this.#tail) await writer.close();
    }
  }

  /** Opens a segment that the library or an earlier process has written, and erases a torn end. */
  async #reopen(info: SegmentInfo, opened: SegmentWriter[]): Promise<SegmentWriter> {
    const { files, log } = this.#parts;
    const isThere = (await files.stat(log.pathOf(info))) !== null;
    const segment = await log.openSegment(info, isThere ? 'read-write' : 'create');
    try {
      const scan = info.sealTime === null ? log.tail : await scanSealed(segment);
      await segment.handle.truncate(scan.end);
      await segment.handle.sync();
      await files.syncDirectory(log.directory);
      const writer = new SegmentWriter(segment.handle, info, scan);
      opened.push(writer);
      return writer;
    } catch (error) {
      await segment.handle.close();
      throw error;
    }
  }

  #newSegment(id: bigint, baseIndex: bigint): SegmentInfo {
    const times = { createTime: now(), sealTime: null };
    const indexes = { baseIndex, minIndex: baseIndex, maxIndex: 0n };
    return { id, ...indexes, indexStart: 0, ...times, sizeLimit: this.#parts.segmentBytes };
  }

  async #removeUnlisted(): Promise<void> {
    const { files, log } = this.#parts;
    const listed = new Set(log.list.segments.map(segmentName));
    const names = await files.list(log.directory);
    const unlisted = names.filter((name) => idInName(name) !== null && !listed.has(name));
    for (const name of unlisted) await removeTree(files, join(log.directory, name));
    if (unlisted.length > 0) await files.syncDirectory(log.directory);
  }
}

function emptyScan(): Scan {
  return { positions: [], end: 0, indexStart: 0 };
}

function now(): string {
  return new Date().toISOString();
}
