/**
 * A value of raft-boltdb's bucket `logs`: a msgpack map of AppendedAt, Data, Extensions, Index,
 * Term and Type. Older programs leave out AppendedAt and Extensions.
 *
 * AppendedAt is a string whose length tells its format, and one file may mix the formats
 * (storage/time-format.ts).
 */
import type { EntryBatch } from '../../../entry-batch.ts';
import type { TimeFormat } from '../../../time-format.ts';
import type { Items } from '../bbolt/page-writer.ts';
import { copyBytes, goTimeBytes, LogFields } from '../log-payload.ts';
import {
  MsgpackError,
  MsgpackReader,
  nil,
  pack,
  stringHeaderBytes,
  unsignedBytes,
  writeStringHeader,
  writeUnsigned,
} from '../msgpack.ts';
import { readBE, writeBE } from '../words.ts';

export const indexKeyBytes = 8;

const names = ['AppendedAt', 'Data', 'Extensions', 'Index', 'Term', 'Type'] as const;
const Field = { appendedAt: 0, data: 1, extensions: 2, index: 3, term: 4 } as const;
const nameBytes = names.map((name) => Buffer.from(name));
const startWithTime = Buffer.concat([Buffer.of(0x80 + names.length), pack('AppendedAt')]);
const startWithoutTime = Buffer.of(0x80 + names.length - 1);
const packed = {
  data: pack('Data'),
  extensions: pack('Extensions'),
  index: pack('Index'),
  term: pack('Term'),
  type: pack('Type'),
};
const fixedBytes = Object.values(packed).reduce((sum, part) => sum + part.length, 0);

export function indexKey(index: bigint): string {
  const bytes = Buffer.alloc(indexKeyBytes);
  bytes.writeBigUInt64BE(index);
  return bytes.toString('latin1');
}

const reader = new MsgpackReader();

/** Fills `fields` from the value at `at..end`. @throws MsgpackError */
export function decodeEntry(bytes: Buffer, at: number, end: number, fields: LogFields): void {
  reader.open(bytes, at, end);
  fields.clearTime();
  fields.dataBytes = fields.extensionsBytes = 0;
  let seen = 0;
  for (let left = reader.mapLength(), field = 0; left > 0; left -= 1, field += 1) {
    field = nextField(field);
    seen |= 1 << field;
    readField(field, fields);
  }
  // Data, Index, Term and Type are as old as the library.
  if ((seen & 0b111010) !== 0b111010) throw new MsgpackError('a field is missing');
  if (reader.at !== end) throw new MsgpackError('bytes follow its end');
}

/** The position in {@link names} of the next key, which is usually the expected one. */
function nextField(expected: number): number {
  const length = reader.skipBytes();
  const { bytes } = reader;
  const start = reader.at - length;
  for (let tried = 0; tried < names.length; tried += 1) {
    const field = (expected + tried) % names.length;
    const name = nameBytes[field] as Buffer;
    let same = name.length === length ? 0 : -1;
    while (same >= 0 && same < length && name[same] === bytes[start + same]) same += 1;
    if (same === length) return field;
  }
  throw new MsgpackError('it has an unknown field');
}

function readField(field: number, fields: LogFields): void {
  if (field === Field.appendedAt) {
    const length = reader.skipBytes();
    if (!readTime(reader.at - length, length, fields))
      throw new MsgpackError('its time is invalid');
  } else if (field === Field.data) {
    fields.dataBytes = reader.skipBytes();
    fields.dataAt = reader.at - fields.dataBytes;
  } else if (field === Field.extensions) {
    fields.extensionsBytes = reader.skipBytes();
    fields.extensionsAt = reader.at - fields.extensionsBytes;
  } else if (field === Field.index) {
    fields.indexLow = reader.unsigned();
    fields.indexHigh = reader.high;
  } else if (field === Field.term) {
    fields.termLow = reader.unsigned();
    fields.termHigh = reader.high;
  } else {
    fields.type = reader.unsigned();
    if (fields.type > 255 || reader.high > 0) throw new MsgpackError('its type is invalid');
  }
}

/** Besides Go's binary form, the three forms of msgpack's timestamp. */
function readTime(at: number, length: number, fields: LogFields): boolean {
  const { bytes } = reader;
  if (length === 0) return true;
  if (length === 4) return fields.setTime(0, readBE(bytes, at), 0);
  if (length !== 8 && length !== 12) return fields.readGoTime(bytes, at, length);
  const [first, second] = [readBE(bytes, at), readBE(bytes, at + 4)];
  if (length === 8) return fields.setTime(first & 3, second, first >>> 2);
  return fields.setTime(second, readBE(bytes, at + 8), first);
}

/** A log without short times is searched to its end, so its usual entry has a shortcut. */
function beginsWithLongTime(bytes: Buffer, at: number, end: number): boolean {
  const time = at + startWithTime.length;
  if (time + goTimeBytes >= end || bytes[time] !== 0xa0 + goTimeBytes) return false;
  for (let i = 0; i < startWithTime.length; i += 1)
    if (bytes[at + i] !== startWithTime[i]) return false;
  return true;
}

/** The time format of the value at `at..end`; null for a damaged one, which a read refuses. */
export function timeFormatOf(bytes: Buffer, at: number, end: number): TimeFormat | null {
  if (beginsWithLongTime(bytes, at, end)) return 'long';
  try {
    reader.open(bytes, at, end);
    for (let left = reader.mapLength(), field = 0; left > 0; left -= 1, field += 1) {
      field = nextField(field);
      if (field === Field.appendedAt) return reader.skipBytes() < goTimeBytes ? 'short' : 'long';
      if (field < Field.index) reader.skipBytes();
      else reader.unsigned();
    }
    return 'none';
  } catch (error) {
    if (error instanceof MsgpackError) return null;
    throw error;
  }
}

/** The entries of a batch as items of the bucket. The long format takes the most bytes. */
export function entryItems(batch: EntryBatch, format: TimeFormat = 'long'): Items {
  const fields = new LogFields();
  const sizes = new Uint32Array(batch.count);
  for (let i = 0; i < batch.count; i += 1) {
    fields.readCanonical(batch, i);
    sizes[i] = startBytes(timeBytes(fields, format)) + encodedBytes(fields);
  }
  return {
    count: batch.count,
    key: (i) => indexKey(batch.firstIndex + BigInt(i)),
    keyBytes: () => indexKeyBytes,
    valueBytes: (i) => sizes[i] as number,
    isBucket: () => false,
    write: (i, target, at) => {
      fields.readCanonical(batch, i);
      writeBE(target, fields.indexLow, writeBE(target, fields.indexHigh, at));
      const rest = encodeStart(fields, timeBytes(fields, format), target, at + indexKeyBytes);
      encodeEntry(fields, batch.bytes, target, rest);
    },
  };
}

/** The length of the entry's time, as go-msgpack chooses it: 0 for nil, and null for no field. */
function timeBytes(fields: LogFields, format: TimeFormat): number | null {
  if (format !== 'short') return format === 'none' && !fields.hasTime ? null : goTimeBytes;
  if (!fields.hasTime) return 0;
  if (fields.secondsHigh > 3) return 12;
  return fields.secondsHigh + fields.nanoseconds === 0 ? 4 : 8;
}

function startBytes(length: number | null): number {
  return length === null ? startWithoutTime.length : startWithTime.length + 1 + length;
}

/** Writes the map's header and a time of `length` bytes. Returns the position after them. */
function encodeStart(
  fields: LogFields,
  length: number | null,
  target: Buffer,
  start: number,
): number {
  if (length === null) return put(startWithoutTime, target, start);
  const at = putLength(length, target, put(startWithTime, target, start));
  const { secondsHigh, secondsLow, nanoseconds } = fields;
  if (length === goTimeBytes) fields.writeGoTime(target, at);
  else if (length > 0) {
    if (length === 8) writeBE(target, nanoseconds * 4 + secondsHigh, at);
    if (length === 12) writeBE(target, secondsHigh, writeBE(target, nanoseconds, at));
    writeBE(target, secondsLow, at + length - 4);
  }
  return at + length;
}

function encodedBytes(fields: LogFields): number {
  const { dataBytes, extensionsBytes } = fields;
  const strings = stringHeaderBytes(dataBytes) + stringHeaderBytes(extensionsBytes);
  const numbers =
    unsignedBytes(fields.indexHigh, fields.indexLow) +
    unsignedBytes(fields.termHigh, fields.termLow) +
    unsignedBytes(0, fields.type);
  return fixedBytes + strings + dataBytes + extensionsBytes + numbers;
}

function encodeEntry(fields: LogFields, source: Buffer, target: Buffer, start: number): void {
  let at = putLength(fields.dataBytes, target, put(packed.data, target, start));
  at = copyBytes(source, fields.dataAt, fields.dataBytes, target, at);
  at = putLength(fields.extensionsBytes, target, put(packed.extensions, target, at));
  at = copyBytes(source, fields.extensionsAt, fields.extensionsBytes, target, at);
  at = writeUnsigned(target, put(packed.index, target, at), fields.indexHigh, fields.indexLow);
  at = writeUnsigned(target, put(packed.term, target, at), fields.termHigh, fields.termLow);
  writeUnsigned(target, put(packed.type, target, at), 0, fields.type);
}

/** For a few bytes, a loop is faster than a call. */
function put(part: Buffer, target: Buffer, at: number): number {
  for (let i = 0; i < part.length; i += 1) target[at + i] = part[i] as number;
  return at + part.length;
}

function putLength(length: number, target: Buffer, at: number): number {
  return length === 0 ? target.writeUInt8(nil, at) : writeStringHeader(target, at, length);
}
