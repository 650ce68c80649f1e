/** The hash of one leaf of the state digest, whose entries come in parts. */
import { Blake3Hasher } from '../../bulk/native-packages.ts';

/**
 * Up to this many bytes the parts of a leaf are gathered and hashed by one call, which takes a
 * quarter to a half of the time of the streaming hasher's calls (16 against 31 to 87 µs for 64
 * KiB).
 */
const maxGatheredBytes = 256 * 1024;

export class LeafHasher {
  readonly #context: string;
  #gathered: Buffer | null = null;
  #bytes = 0;
  /** Takes over where a leaf is larger than what is gathered. */
  #stream: Blake3Hasher | null = null;

  /** @param context BLAKE3's derive-key context */
  constructor(context: string) {
    this.#context = context;
  }

  /** Whether nothing of a leaf has come yet. */
  get empty(): boolean {
    return this.#bytes === 0;
  }

  /** Takes the next part; the caller may then reuse its bytes. */
  update(part: Buffer): void {
    const before = this.#bytes;
    this.#bytes += part.length;
    if (this.#bytes <= maxGatheredBytes) {
      this.#gathered ??= Buffer.allocUnsafeSlow(maxGatheredBytes);
      part.copy(this.#gathered, before);
      return;
    }
    this.#stream ??= this.#streamOf(before);
    this.#stream.update(part);
  }

  #streamOf(bytes: number): Blake3Hasher {
    const stream = Blake3Hasher.newDeriveKey(this.#context);
    if (this.#gathered !== null) stream.update(this.#gathered.subarray(0, bytes));
    return stream;
  }

  /** The hash of the parts so far; more may follow. */
  digest(): Buffer {
    if (this.#stream !== null) return this.#stream.digestBuffer();
    const gathered = this.#gathered?.subarray(0, this.#bytes) ?? Buffer.alloc(0);
    return Blake3Hasher.deriveKey(this.#context, gathered);
  }

  /** Begins the next leaf. */
  reset(): void {
    this.#bytes = 0;
    this.#stream = null;
  }
}
