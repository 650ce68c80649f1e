/**
 * The payload of raft-wal's entry frame (its codec 1): index, term and type as uvarints, Data and
 * Extensions each after a uvarint length, and AppendedAt in Go's binary form.
 */
import { copyBytes, goTimeBytes, type LogFields } from '../log-payload.ts';

export function encodedBytes(fields: LogFields): number {
  const { dataBytes, extensionsBytes } = fields;
  const numbers =
    uvarintBytes(fields.indexHigh, fields.indexLow) +
    uvarintBytes(fields.termHigh, fields.termLow) +
    uvarintBytes(0, fields.type);
  const lengths = uvarintBytes(0, dataBytes) + uvarintBytes(0, extensionsBytes);
  return numbers + lengths + dataBytes + extensionsBytes + goTimeBytes;
}

/** Returns the position after the entry. */
export function encodeEntry(
  fields: LogFields,
  source: Buffer,
  target: Buffer,
  start: number,
): number {
  let at = writeUvarint(target, start, fields.indexHigh, fields.indexLow);
  at = writeUvarint(target, at, fields.termHigh, fields.termLow);
  at = writeUvarint(target, at, 0, fields.type);
  at = writeUvarint(target, at, 0, fields.dataBytes);
  at = copyBytes(source, fields.dataAt, fields.dataBytes, target, at);
  at = writeUvarint(target, at, 0, fields.extensionsBytes);
  at = copyBytes(source, fields.extensionsAt, fields.extensionsBytes, target, at);
  fields.writeGoTime(target, at);
  return at + goTimeBytes;
}

/** Fills `fields` from the payload at `at..end`. Returns false if it is not an entry. */
export function decodeEntry(bytes: Buffer, at: number, end: number, fields: LogFields): boolean {
  cursor.at = at;
  fields.indexLow = readUvarint(bytes, end);
  fields.indexHigh = cursor.high;
  fields.termLow = readUvarint(bytes, end);
  fields.termHigh = cursor.high;
  fields.type = readLength(bytes, end);
  fields.dataBytes = readLength(bytes, end);
  fields.dataAt = cursor.at;
  cursor.at += fields.dataBytes;
  fields.extensionsBytes = readLength(bytes, end);
  fields.extensionsAt = cursor.at;
  const time = cursor.at + fields.extensionsBytes;
  if (!(time < end) || fields.type > 255 || fields.termHigh >= 2 ** 31) return false;
  return fields.readGoTime(bytes, time, end - time);
}

/** The index with which a payload begins; null if it has none. */
export function indexOfEntry(bytes: Buffer): bigint | null {
  cursor.at = 0;
  const low = readUvarint(bytes, bytes.length);
  return cursor.at === Infinity ? null : (BigInt(cursor.high) << 32n) + BigInt(low);
}

/** `high` is the upper half of the last number. After an invalid one, `at` is infinite. */
const cursor = { at: 0, high: 0 };

function readUvarint(bytes: Buffer, end: number): number {
  let [low, high] = [0, 0];
  for (let shift = 0; shift < 64 && cursor.at < end; shift += 7) {
    const byte = bytes[cursor.at] as number;
    cursor.at += 1;
    if (shift < 32) low |= (byte & 0x7f) << shift;
    if (shift === 28) high = (byte & 0x7f) >>> 4;
    if (shift > 32) high |= (byte & 0x7f) << (shift - 32);
    if (byte >= 0x80 || (shift === 63 && byte > 1)) continue;
    cursor.high = high >>> 0;
    return low >>> 0;
  }
  cursor.at = Infinity;
  return 0;
}

function readLength(bytes: Buffer, end: number): number {
  const low = readUvarint(bytes, end);
  return low + cursor.high * 2 ** 32;
}

function uvarintBytes(high: number, low: number): number {
  const bits = high > 0 ? 64 - Math.clz32(high) : 32 - Math.clz32(low | 1);
  return ((bits + 6) / 7) | 0;
}

function writeUvarint(target: Buffer, start: number, high: number, low: number): number {
  let at = start;
  let upper = high;
  let lower = low;
  for (; upper > 0 || lower > 0x7f; at += 1) {
    target[at] = (lower & 0x7f) | 0x80;
    lower = ((lower >>> 7) | (upper << 25)) >>> 0;
    upper >>>= 7;
  }
  target[at] = lower;
  return at + 1;
}
