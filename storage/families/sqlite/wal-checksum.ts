/**
 * The checksum of SQLite's write-ahead log
 * (https://sqlite.org/fileformat2.html#checksum_algorithm): two sums over pairs of 32-bit words,
 * each continued with the other.
 */
export interface WalChecksum {
  readonly first: number;
  readonly second: number;
}

export interface Words {
  readonly bytes: Buffer;
  readonly isBigEndian: boolean;
}

/** The checksum of `[from, to)`, a multiple of 8 bytes, continuing from `before`. */
export function walChecksum(
  { bytes, isBigEndian }: Words,
  { from, to, before }: { from: number; to: number; before: WalChecksum },
): WalChecksum {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let { first, second } = before;
  for (let at = from; at < to; at += 8) {
    first = (first + view.getInt32(at, !isBigEndian) + second) | 0;
    second = (second + view.getInt32(at + 4, !isBigEndian) + first) | 0;
  }
  return { first: first >>> 0, second: second >>> 0 };
}

export function isSameChecksum(a: WalChecksum, b: WalChecksum): boolean {
  return a.first === b.first && a.second === b.second;
}

/** Whether two checksums differ as they do when one bit of the last `bytes` bytes is flipped. */
export function isOneBitApart(a: WalChecksum, b: WalChecksum, bytes: number): boolean {
  const wanted = [(a.first - b.first) | 0, (a.second - b.second) | 0] as const;
  // The effect on the sums of adding 1 to the first and to the second word of a pair, from the last
  // pair backwards.
  let effects = [
    [1, 1],
    [0, 1],
  ] as [number, number][];
  for (let left = bytes; left > 0; left -= 8) {
    if (effects.some((effect) => isBitOf(effect, wanted))) return true;
    effects = effects.map(([first, second]) => {
      const next = (first + second) | 0;
      return [next, (second + next) | 0];
    });
  }
  return false;
}

/** Whether a bit that was set or cleared, in a word with this effect, makes the difference. */
function isBitOf(effect: readonly [number, number], wanted: readonly [number, number]): boolean {
  for (let bit = 0; bit < 32; bit += 1) {
    const first = Math.imul(effect[0], 1 << bit);
    const second = Math.imul(effect[1], 1 << bit);
    if (first === wanted[0] && second === wanted[1]) return true;
    if ((-first | 0) === wanted[0] && (-second | 0) === wanted[1]) return true;
  }
  return false;
}
