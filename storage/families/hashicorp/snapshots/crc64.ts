/** CRC-64/XZ, which Go calls `crc64.ECMA`. */

/** `[k * 256 + byte]`: the effect of `byte` followed by `k` zero bytes. */
let tables: { readonly low: Int32Array; readonly high: Int32Array } | undefined;

function makeTables(): NonNullable<typeof tables> {
  const [low, high] = [new Int32Array(8 * 256), new Int32Array(8 * 256)];
  for (let i = 0; i < low.length; i += 1) {
    let [l, h] = i < 256 ? [i, 0] : [low[i - 256] as number, high[i - 256] as number];
    for (let bit = 0; bit < 8; bit += 1) {
      const isOdd = (l & 1) === 1;
      l = ((l >>> 1) | (h << 31)) ^ (isOdd ? 0xd7870f42 : 0);
      h = (h >>> 1) ^ (isOdd ? 0xc96c5795 : 0);
    }
    [low[i], high[i]] = [l, h];
  }
  return { low, high };
}

/** Computed in two halves, eight bytes at a time. */
export class Crc64 {
  #low = -1;
  #high = -1;

  add(bytes: Uint8Array): void {
    const { low, high } = (tables ??= makeTables());
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    let l = this.#low;
    let h = this.#high;
    let at = 0;
    for (; at + 8 <= bytes.length; at += 8) {
      const first = l ^ view.getInt32(at, true);
      const second = h ^ view.getInt32(at + 4, true);
      l = lookUp(low, 1024, first) ^ lookUp(low, 0, second);
      h = lookUp(high, 1024, first) ^ lookUp(high, 0, second);
    }
    for (; at < bytes.length; at += 1) {
      const i = (l ^ (bytes[at] as number)) & 0xff;
      l = ((l >>> 8) | (h << 24)) ^ (low[i] as number);
      h = (h >>> 8) ^ (high[i] as number);
    }
    this.#low = l;
    this.#high = h;
  }

  /** As `meta.json` has it: base64 of the big-endian number. */
  text(): string {
    const bytes = Buffer.alloc(8);
    bytes.writeInt32BE(~this.#low, bytes.writeInt32BE(~this.#high));
    return bytes.toString('base64');
  }
}

function lookUp(table: Int32Array, base: number, word: number): number {
  return (
    (table[base + 768 + (word & 0xff)] as number) ^
    (table[base + 512 + ((word >>> 8) & 0xff)] as number) ^
    (table[base + 256 + ((word >>> 16) & 0xff)] as number) ^
    (table[base + (word >>> 24)] as number)
  );
}
