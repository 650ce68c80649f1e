/** Hashes many small pieces with few calls, because a call costs as much as some hundred bytes. */
import { createHash, type Hash } from 'node:crypto';

/** Stays in the processor's cache. */
const bufferBytes = 64 * 1024;

/** Unused since 0.12.0. @public */
export class BufferedHash {
  readonly #hash: Hash;
  readonly #buffer = Buffer.allocUnsafeSlow(bufferBytes);
  #used = 0;

  constructor(algorithm: string) {
    this.#hash = createHash(algorithm);
  }

  add(bytes: Uint8Array): void {
    if (this.#makeRoom(bytes.length)) {
      this.#buffer.set(bytes, this.#used);
      this.#used += bytes.length;
    } else this.#hash.update(bytes);
  }

  /** For a few characters, a loop is faster than `Buffer.write`. */
  addLatin1(text: string): void {
    for (let i = 0; i < text.length; i += 1) {
      this.#makeRoom(1);
      this.#buffer[this.#used] = text.charCodeAt(i);
      this.#used += 1;
    }
  }

  hex(): string {
    this.#flush();
    return this.#hash.digest('hex');
  }

  /** False if the piece is larger than the buffer, which is then empty. */
  #makeRoom(bytes: number): boolean {
    if (this.#used + bytes > bufferBytes) this.#flush();
    return bytes <= bufferBytes;
  }

  #flush(): void {
    this.#hash.update(this.#buffer.subarray(0, this.#used));
    this.#used = 0;
  }
}
