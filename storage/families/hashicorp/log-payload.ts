/**
 * hashicorp/raft's log entry in canonical form, as the Go client writes it. The payload of a DATA
 * entry is, big-endian:
 *
 *      0  u8   version, 1
 *      1  u8   LogType
 *      2  u8   flags: 1 AppendedAt is set, 2 there are Extensions, 4 there is Data
 *      3  u8   zero
 *      4  u32  length of Extensions
 *      8  i64  AppendedAt, seconds since 1970
 *     16  u32  AppendedAt, nanoseconds
 *     20       Extensions, then Data
 *
 * raft-wal cannot tell empty bytes from nil, so empty bytes are nil here.
 */
import { ownMemory, PieceSlots } from '../../bulk/buffer-pool.ts';
import type { ReadOptions } from '../../contracts.ts';
import {
  entryHeaderBytes,
  EntryType,
  indexOffset,
  typeOffset,
  type EntryBatch,
} from '../../entry-batch.ts';
import { readBE, writeBE } from './words.ts';

const payloadHeaderBytes = 20;
const headerBytes = entryHeaderBytes + payloadHeaderBytes;

const payloadVersion = 1;
const Flag = { time: 1, extensions: 2, data: 4 } as const;

/** Go counts seconds from the year 1, which is 14 * 2^32 + 2,006,054,656 s before 1970. */
const yearOne = { high: 14, low: 2_006_054_656 };

/** The length of Go's `Time.MarshalBinary`: version, seconds, nanoseconds, zone. */
export const goTimeBytes = 15;

/**
 * The fields of one entry, reused from entry to entry. Numbers of 64 bits are kept as two unsigned
 * halves, because each bigint costs an allocation. Data and Extensions are places in another
 * buffer.
 */
export class LogFields {
  indexHigh = 0;
  indexLow = 0;
  termHigh = 0;
  termLow = 0;
  type = 0;
  hasTime = false;
  /** Since 1970, in two's complement. */
  secondsHigh = 0;
  secondsLow = 0;
  nanoseconds = 0;
  dataAt = 0;
  dataBytes = 0;
  extensionsAt = 0;
  extensionsBytes = 0;

  get canonicalBytes(): number {
    return headerBytes + this.extensionsBytes + this.dataBytes;
  }

  get flags(): number {
    const parts = (this.extensionsBytes > 0 ? Flag.extensions : 0) | (this.hasTime ? Flag.time : 0);
    return parts | (this.dataBytes > 0 ? Flag.data : 0);
  }

  /** From an entry of a batch that {@link payloadProblem} has accepted. */
  readCanonical({ bytes, offsets }: EntryBatch, i: number): void {
    const at = offsets[i] as number;
    const payload = at + entryHeaderBytes;
    this.termHigh = readBE(bytes, at);
    this.termLow = readBE(bytes, at + 4);
    this.indexHigh = readBE(bytes, at + indexOffset);
    this.indexLow = readBE(bytes, at + indexOffset + 4);
    this.type = bytes[payload + 1] as number;
    this.hasTime = ((bytes[payload + 2] as number) & Flag.time) !== 0;
    this.extensionsBytes = readBE(bytes, payload + 4);
    this.secondsHigh = readBE(bytes, payload + 8);
    this.secondsLow = readBE(bytes, payload + 12);
    this.nanoseconds = readBE(bytes, payload + 16);
    this.extensionsAt = at + headerBytes;
    this.dataAt = this.extensionsAt + this.extensionsBytes;
    this.dataBytes = (offsets[i + 1] as number) - this.dataAt;
  }

  /** Go's zero time means that none is set. Returns false for impossible nanoseconds. */
  setTime(secondsHigh: number, secondsLow: number, nanoseconds: number): boolean {
    this.hasTime = !isZeroTime(secondsHigh, secondsLow, nanoseconds);
    this.secondsHigh = this.hasTime ? secondsHigh : 0;
    this.secondsLow = this.hasTime ? secondsLow : 0;
    this.nanoseconds = nanoseconds;
    return nanoseconds < 1e9;
  }

  clearTime(): void {
    this.hasTime = false;
    this.secondsHigh = this.secondsLow = this.nanoseconds = 0;
  }

  /** Reads what `Time.MarshalBinary` writes, without the zone. Returns false for anything else. */
  readGoTime(bytes: Buffer, at: number, length: number): boolean {
    const isVersion = length === goTimeBytes || length === goTimeBytes + 1;
    if (!isVersion || bytes[at] !== length - goTimeBytes + 1) return false;
    const low = readBE(bytes, at + 5) - yearOne.low;
    const high = readBE(bytes, at + 1) - yearOne.high - (low < 0 ? 1 : 0);
    return this.setTime(high >>> 0, low >>> 0, readBE(bytes, at + 9));
  }

  /** Writes {@link goTimeBytes} bytes, in UTC. */
  writeGoTime(target: Buffer, at: number): void {
    const low = this.secondsLow + yearOne.low;
    const high = this.secondsHigh + yearOne.high + (low >= 2 ** 32 ? 1 : 0);
    target[at] = 1;
    writeBE(target, this.hasTime ? high >>> 0 : 0, at + 1);
    writeBE(target, this.hasTime ? low >>> 0 : 0, at + 5);
    writeBE(target, this.nanoseconds, at + 9);
    target[at + 13] = target[at + 14] = 0xff;
  }
}

function isZeroTime(high: number, low: number, nanoseconds: number): boolean {
  return nanoseconds === 0 && low === 2 ** 32 - yearOne.low && high === 2 ** 32 - yearOne.high - 1;
}

/** Why the entry would not be read back as it is given; null if it would. */
export function payloadProblem(batch: EntryBatch, i: number, fields: LogFields): string | null {
  const { bytes, offsets } = batch;
  const at = offsets[i] as number;
  const payload = at + entryHeaderBytes;
  const isOurs =
    (offsets[i + 1] as number) - at >= headerBytes &&
    bytes[at + typeOffset] === EntryType.DATA &&
    bytes[payload] === payloadVersion &&
    bytes[payload + 3] === 0;
  if (!isOurs) return 'is not an entry of hashicorp/raft';
  fields.readCanonical(batch, i);
  const { hasTime, secondsHigh, secondsLow, nanoseconds } = fields;
  const isTime = hasTime
    ? nanoseconds < 1e9 && !isZeroTime(secondsHigh, secondsLow, nanoseconds)
    : secondsHigh + secondsLow + nanoseconds === 0;
  if (fields.dataBytes < 0 || !isTime) return 'is not an entry of hashicorp/raft';
  if (bytes[payload + 2] === fields.flags) return null;
  return 'has empty bytes that are not nil, as a Go client before 0.5.0 wrote them';
}

/** A copy that costs nothing if there is nothing to copy. Returns the position after it. */
export function copyBytes(
  source: Buffer,
  from: number,
  count: number,
  target: Buffer,
  at: number,
): number {
  if (count > 0) target.set(new Uint8Array(source.buffer, source.byteOffset + from, count), at);
  return at + count;
}

/** The batches of a {@link BatchBuilder}, in which {@link payloadProblem} would find nothing. */
const builtBatches = new WeakSet<EntryBatch>();

export function isBuilt(batch: EntryBatch): boolean {
  return builtBatches.has(batch);
}

/** Gathers consecutive entries into canonical batches. */
export class BatchBuilder {
  readonly #maxBytes: number;
  readonly #slots: PieceSlots | null;
  /** Most reads are of a few entries, so memory grows only as a read proves long. */
  #capacity = 4096;
  #bytes: Buffer | null = null;
  #offsets: number[] = [0];
  #end = 0;
  #firstIndex: bigint;
  #indexHigh: number;
  #indexLow: number;
  #oneTerm = true;
  #termHigh = 0;
  #termLow = 0;

  constructor(firstIndex: bigint, options: Pick<Required<ReadOptions>, 'maxBytes' | 'passing'>) {
    this.#maxBytes = options.maxBytes;
    this.#slots = options.passing ? new PieceSlots(options.maxBytes) : null;
    this.#firstIndex = firstIndex;
    this.#indexHigh = Number(firstIndex >> 32n);
    this.#indexLow = Number(BigInt.asUintN(32, firstIndex));
  }

  get nextIndex(): bigint {
    return this.#firstIndex + BigInt(this.#offsets.length - 1);
  }

  isNext(indexHigh: number, indexLow: number): boolean {
    return indexLow === this.#indexLow && indexHigh === this.#indexHigh;
  }

  hasRoomFor(fields: LogFields): boolean {
    return this.#end === 0 || this.#end + fields.canonicalBytes <= this.#maxBytes;
  }

  add(fields: LogFields, source: Buffer): void {
    const at = this.#end;
    const bytes = this.#roomUpTo(at + fields.canonicalBytes);
    const payload = at + entryHeaderBytes;
    writeBE(bytes, fields.termHigh, at);
    writeBE(bytes, fields.termLow, at + 4);
    writeBE(bytes, EntryType.DATA << 24, at + typeOffset);
    writeBE(bytes, fields.canonicalBytes - entryHeaderBytes, at + 12);
    writeBE(bytes, this.#indexHigh, at + indexOffset);
    writeBE(bytes, this.#indexLow, at + indexOffset + 4);
    writeBE(bytes, (payloadVersion << 24) | (fields.type << 16) | (fields.flags << 8), payload);
    writeBE(bytes, fields.extensionsBytes, payload + 4);
    writeBE(bytes, fields.secondsHigh, payload + 8);
    writeBE(bytes, fields.secondsLow, payload + 12);
    writeBE(bytes, fields.nanoseconds, payload + 16);
    const { extensionsAt, extensionsBytes, dataAt, dataBytes, termHigh, termLow } = fields;
    const data = copyBytes(source, extensionsAt, extensionsBytes, bytes, at + headerBytes);
    this.#end = copyBytes(source, dataAt, dataBytes, bytes, data);
    this.#offsets.push(this.#end);
    this.#oneTerm =
      at === 0 || (this.#oneTerm && termLow === this.#termLow && termHigh === this.#termHigh);
    this.#termHigh = termHigh;
    this.#termLow = termLow;
    this.#indexLow = (this.#indexLow + 1) >>> 0;
    if (this.#indexLow === 0) this.#indexHigh += 1;
  }

  /** The entries that were added since the last call; null if there are none. */
  take(): EntryBatch | null {
    const bytes = this.#bytes;
    if (bytes === null) return null;
    const batch = {
      firstIndex: this.#firstIndex,
      count: this.#offsets.length - 1,
      bytes: bytes.subarray(0, this.#end),
      offsets: new Uint32Array(this.#offsets),
      oneTerm: this.#oneTerm,
      plainNoOps: true,
    };
    builtBatches.add(batch);
    this.#slots?.give(bytes);
    this.#firstIndex = this.nextIndex;
    [this.#bytes, this.#offsets, this.#end] = [null, [0], 0];
    return batch;
  }

  #roomUpTo(end: number): Buffer {
    const held = this.#bytes;
    if (held !== null && end <= held.length) return held;
    while (this.#capacity < Math.min(end, this.#maxBytes)) this.#capacity *= 4;
    const length = Math.max(end, Math.min(this.#capacity, this.#maxBytes));
    const isFull = length === this.#maxBytes;
    this.#bytes = (isFull ? this.#slots?.take(length) : undefined) ?? ownMemory(length);
    held?.copy(this.#bytes, 0, 0, this.#end);
    return this.#bytes;
  }
}

const logConfiguration = 5;

/** The Data of an entry that holds a configuration; null for any other. */
export function configurationIn(payload: Buffer): Buffer | null {
  if (payload[1] !== logConfiguration) return null;
  return payload.subarray(payloadHeaderBytes + readBE(payload, 4));
}
