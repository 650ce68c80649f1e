/**
 * raft-wal's list of segments: the JSON under the key `m` in `wal-meta.db`. Cutting the log changes
 * only this list, and leaves dead entries in the files.
 */
import { fail } from '../../../../core/errors.ts';
import { parseExactJson, stringifyExact } from '../exact-json.ts';

export interface SegmentInfo {
  readonly id: bigint;
  /** The index of the first entry in the file. */
  readonly baseIndex: bigint;
  /** The first and the last entry that count. `maxIndex` is 0 while the segment is open. */
  readonly minIndex: bigint;
  readonly maxIndex: bigint;
  /** Where the offsets of the entries are in the file; 0 if they are not there. */
  readonly indexStart: number;
  readonly createTime: string;
  /** Null for the open segment, which is the last. */
  readonly sealTime: string | null;
  readonly sizeLimit: number;
}

export interface SegmentList {
  readonly nextId: bigint;
  readonly segments: readonly SegmentInfo[];
}

export const binaryCodec = 1n;
const zeroTime = '0001-01-01T00:00:00Z';

export function segmentName({ baseIndex, id }: SegmentInfo): string {
  return `${baseIndex.toString().padStart(20, '0')}-${id.toString(16).padStart(16, '0')}.wal`;
}

/** Null if it is not the name of a segment. */
export function idInName(name: string): bigint | null {
  const [, id] = /^\d{20}-([0-9a-f]{16})\.wal$/.exec(name) ?? [];
  return id === undefined ? null : BigInt(`0x${id}`);
}

export function encodeSegmentList({ nextId, segments }: SegmentList): Buffer {
  const stored = segments.map((segment) => ({
    ID: segment.id,
    BaseIndex: segment.baseIndex,
    MinIndex: segment.minIndex,
    MaxIndex: segment.maxIndex,
    Codec: binaryCodec,
    IndexStart: segment.indexStart,
    CreateTime: segment.createTime,
    SealTime: segment.sealTime ?? zeroTime,
    SizeLimit: segment.sizeLimit,
  }));
  return Buffer.from(stringifyExact({ NextSegmentID: nextId, Segments: stored }));
}

/** @throws `data.corrupt` */
export function decodeSegmentList(file: string, bytes: Buffer): SegmentList {
  const damaged = (why: string) =>
    fail('data.corrupt', { file, offset: 0, reason: `its list of segments ${why}` });
  const list = parseExactJson(bytes, (stored) => ({
    nextId: stored.number('NextSegmentID'),
    segments: (stored.list('Segments') ?? []).map((segment) => {
      if (segment.number('Codec') !== binaryCodec) throw damaged('names an unknown codec');
      const sealTime = segment.text('SealTime');
      return {
        id: segment.number('ID'),
        baseIndex: segment.number('BaseIndex'),
        minIndex: segment.number('MinIndex'),
        maxIndex: segment.number('MaxIndex'),
        indexStart: Number(segment.number('IndexStart')),
        createTime: segment.text('CreateTime'),
        sealTime: sealTime === zeroTime ? null : sealTime,
        sizeLimit: Number(segment.number('SizeLimit')),
      };
    }),
  }));
  if (list === null) throw damaged('is not valid');
  for (const [i, segment] of list.segments.entries()) {
    const { id, baseIndex, minIndex, maxIndex, sealTime } = segment;
    const before = list.segments[i - 1];
    const follows =
      before === undefined
        ? minIndex >= baseIndex && baseIndex > 0n
        : before.sealTime !== null && minIndex === baseIndex && baseIndex === before.maxIndex + 1n;
    const isWhole = sealTime === null ? maxIndex === 0n : maxIndex >= minIndex;
    if (!follows || !isWhole || id >= list.nextId) {
      throw damaged(`is inconsistent at ${segmentName(segment)}`);
    }
  }
  return list;
}
