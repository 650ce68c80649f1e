/** Splits a byte stream into messages, each prefixed with its length (u32, big-endian). */
import { buffersSpent } from '../../storage/bulk/buffer-collection.ts';
import { invalidRequest } from './messages.ts';

const lengthBytes = 4;
/** Far above a group of ordinary appends, which must not wait for a collection. */
const longBytes = 8 * 1024 * 1024;
const nothing = Buffer.alloc(0);

export class MessageFrames {
  readonly #mostBytes: number;
  /** The unread bytes, starting at the next message. */
  #rest: Buffer = nothing;
  /** A partly received message. Further bytes are copied directly into it. */
  #begun: { readonly message: Buffer; filled: number } | null = null;

  constructor(mostBytes: number) {
    this.#mostBytes = mostBytes;
  }

  push(chunk: Buffer): void {
    const begun = this.#begun;
    const taken = begun === null ? 0 : chunk.copy(begun.message, begun.filled);
    if (begun !== null) begun.filled += taken;
    // The chunks of a long message would stay in memory beside it until they are collected.
    if (begun !== null && begun.message.length > longBytes) buffersSpent(taken);
    const left = chunk.subarray(taken);
    this.#rest = this.#rest.length === 0 ? left : Buffer.concat([this.#rest, left]);
  }

  /**
   * The next message, or null until it is complete. If it arrived in one piece, it is a view of
   * that piece.
   * @throws `session.invalid-request` when it is too large
   */
  next(): Buffer | null {
    const begun = this.#begun;
    if (begun !== null) {
      if (begun.filled < begun.message.length) return null;
      this.#begun = null;
      return begun.message;
    }
    const rest = this.#rest;
    if (rest.length < lengthBytes) return null;
    const length = rest.readUInt32BE();
    if (length > this.#mostBytes) {
      throw invalidRequest(`the message has ${length} bytes, and the limit is ${this.#mostBytes}`);
    }
    const end = lengthBytes + length;
    const found = rest.subarray(lengthBytes, end);
    this.#rest = rest.length > end ? rest.subarray(end) : nothing;
    if (found.length === length) return found;
    const message = Buffer.allocUnsafeSlow(length);
    this.#begun = { message, filled: found.copy(message) };
    return null;
  }
}

export function framed(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(lengthBytes + message.length);
  frame.writeUInt32BE(message.length);
  frame.set(message, lengthBytes);
  return frame;
}
