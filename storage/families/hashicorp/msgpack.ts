/**
 * The part of msgpack that hashicorp/raft uses. Its encoder follows the old specification: bytes
 * are strings, and there is no str8. Entries are decoded in place, without an object for each,
 * which a general library does not offer.
 */

export const nil = 0xc0;

/** What is wrong with the bytes; the caller knows where they are from. */
export class MsgpackError extends Error {}

export class MsgpackReader {
  bytes: Buffer = Buffer.alloc(0);
  at = 0;
  end = 0;
  /** The upper half of the last {@link unsigned}. */
  high = 0;

  open(bytes: Buffer, at = 0, end = bytes.length): this {
    this.bytes = bytes;
    this.at = at;
    this.end = end;
    return this;
  }

  /** Skips a nil, and returns whether there was one. */
  isNil(): boolean {
    if (this.at >= this.end || this.bytes[this.at] !== nil) return false;
    this.at += 1;
    return true;
  }

  mapLength(): number {
    return this.#length(0x80, 0xde, 'a map');
  }

  arrayLength(): number {
    return this.#length(0x90, 0xdc, 'an array');
  }

  /** Skips a string or binary, and returns its length. Its bytes end at {@link at}. */
  skipBytes(): number {
    const tag = this.#number(1);
    let length: number;
    if (tag >= 0xa0 && tag < 0xc0) length = tag - 0xa0;
    else if (tag >= 0xd9 && tag <= 0xdb) length = this.#number(1 << (tag - 0xd9));
    else if (tag >= 0xc4 && tag <= 0xc6) length = this.#number(1 << (tag - 0xc4));
    else if (tag === nil) length = 0;
    else throw new MsgpackError('a string is expected');
    this.#skip(length);
    return length;
  }

  text(): string {
    const length = this.skipBytes();
    return this.bytes.toString('utf8', this.at - length, this.at);
  }

  /** The lower half of a number that is not negative. */
  unsigned(): number {
    const tag = this.#number(1);
    this.high = 0;
    if (tag < 0x80) return tag;
    const isNegative = tag >= 0xd0 && (this.bytes[this.at] ?? 0) >= 0x80;
    if (tag < 0xcc || tag > 0xd3 || isNegative) throw new MsgpackError('a number is expected');
    const width = 1 << ((tag - 0xcc) & 3);
    if (width === 8) this.high = this.#number(4);
    return this.#number(Math.min(width, 4));
  }

  #length(fixed: number, wide: number, what: string): number {
    const tag = this.#number(1);
    if (tag >= fixed && tag < fixed + 16) return tag - fixed;
    if (tag === wide || tag === wide + 1) return this.#number(tag === wide ? 2 : 4);
    throw new MsgpackError(`${what} is expected`);
  }

  #number(width: number): number {
    this.#skip(width);
    let value = 0;
    for (let at = this.at - width; at < this.at; at += 1) {
      value = value * 256 + (this.bytes[at] as number);
    }
    return value;
  }

  #skip(count: number): void {
    this.at += count;
    if (this.at > this.end) throw new MsgpackError('it is cut short');
  }
}

export function stringHeaderBytes(length: number): number {
  return length < 32 ? 1 : length < 2 ** 16 ? 3 : 5;
}

/** Each writer returns the position after what it has written. */
export function writeStringHeader(target: Buffer, at: number, length: number): number {
  if (length < 32) return target.writeUInt8(0xa0 + length, at);
  target[at] = length < 2 ** 16 ? 0xda : 0xdb;
  return target.writeUIntBE(length, at + 1, stringHeaderBytes(length) - 1);
}

export function unsignedBytes(high: number, low: number): number {
  return high > 0 ? 9 : low < 128 ? 1 : low < 256 ? 2 : low < 2 ** 16 ? 3 : 5;
}

export function writeUnsigned(target: Buffer, at: number, high: number, low: number): number {
  const width = unsignedBytes(high, low) - 1;
  if (width === 0) return target.writeUInt8(low, at);
  target[at] = 0xcc + Math.log2(width);
  if (width < 8) return target.writeUIntBE(low, at + 1, width);
  return target.writeUInt32BE(low, target.writeUInt32BE(high, at + 1));
}

export type Packable =
  | null
  | number
  | string
  | readonly Packable[]
  | { readonly [key: string]: Packable };

/** For small values. Numbers are 0 to 127, and a map has at most 15 keys, in the given order. */
export function pack(value: Packable): Buffer {
  if (value === null) return Buffer.of(nil);
  if (typeof value === 'number') return Buffer.of(value);
  if (typeof value === 'string') {
    const bytes = Buffer.from(value);
    const header = Buffer.alloc(stringHeaderBytes(bytes.length));
    writeStringHeader(header, 0, bytes.length);
    return Buffer.concat([header, bytes]);
  }
  if (isList(value)) {
    const { length } = value;
    const header = length < 16 ? Buffer.of(0x90 + length) : Buffer.of(0xdc, length >> 8, length);
    return Buffer.concat([header, ...value.map(pack)]);
  }
  const fields = Object.entries(value);
  return Buffer.concat([Buffer.of(0x80 + fields.length), ...fields.flat().map(pack)]);
}

function isList(value: Packable): value is readonly Packable[] {
  return Array.isArray(value);
}
