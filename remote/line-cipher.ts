/**
 * Encrypts lines for the one process at the other end of a stream. SSH has authenticated that end,
 * but sudo's `log_input` and session recorders store what passes, with tokens and client keys. The
 * keys exist only in the memory of the two processes, so a recording cannot be read later.
 */
import { createCipheriv, createDecipheriv, createECDH, hkdfSync, randomBytes } from 'node:crypto';

const algorithm = 'aes-256-gcm';
const ivBytes = 12;
const tagBytes = 16;

export class LineCipher {
  readonly #exchange = createECDH('prime256v1');
  /** The first line to send. */
  readonly greeting = `quorumshift-key ${this.#exchange.generateKeys('hex')}`;
  #key: Buffer | null = null;
  /** Each line is bound to its sender's greeting, so that an echo is not taken for an answer. */
  #otherGreeting = '';

  get isReady(): boolean {
    return this.#key !== null;
  }

  /** Ignores any line but the other side's greeting. */
  takeGreeting(line: string): void {
    const other = /^quorumshift-key (04[0-9a-f]{128})$/.exec(line)?.[1];
    if (other === undefined || line === this.greeting) return;
    this.#otherGreeting = line;
    const shared = this.#exchange.computeSecret(other, 'hex');
    this.#key = Buffer.from(hkdfSync('sha256', shared, '', 'quorumshift-lines/1', 32));
  }

  encrypt(text: string): string {
    const iv = randomBytes(ivBytes);
    const cipher = createCipheriv(algorithm, this.#agreedKey(), iv).setAAD(
      Buffer.from(this.greeting),
    );
    const parts = [iv, cipher.update(text, 'utf8'), cipher.final(), cipher.getAuthTag()];
    return Buffer.concat(parts).toString('base64');
  }

  /** @throws Error for a line that was not encrypted with the agreed key */
  decrypt(line: string): string {
    const bytes = Buffer.from(line, 'base64');
    const iv = bytes.subarray(0, ivBytes);
    const cipher = createDecipheriv(algorithm, this.#agreedKey(), iv, { authTagLength: tagBytes });
    cipher.setAAD(Buffer.from(this.#otherGreeting)).setAuthTag(bytes.subarray(-tagBytes));
    return Buffer.concat([
      cipher.update(bytes.subarray(ivBytes, -tagBytes)),
      cipher.final(),
    ]).toString();
  }

  #agreedKey(): Buffer {
    if (this.#key === null) throw new Error('the other side has not sent its key');
    return this.#key;
  }
}
