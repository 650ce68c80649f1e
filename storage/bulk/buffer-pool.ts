/**
 * A pool of buffers for the pieces that a reader yields, reused when the consumer is done with
 * them. Fresh buffers would cost page faults.
 */
import { buffersSpent } from './buffer-collection.ts';

/** How many of the latest pieces a consumer may still be reading when it requests the next. */
const stillLookedAt = 2;

/**
 * In use at a time: one with the consumer, one that waits for it, one that it may have asked for,
 * one being read ahead. A larger piece gets memory of its own.
 */
export class PieceSlots {
  readonly #slotBytes: number;
  readonly #free: ArrayBufferLike[] = [];
  /** The buffers of the latest pieces, which the consumer may still be reading. */
  readonly #given: ArrayBufferLike[] = [];

  constructor(slotBytes: number) {
    this.#slotBytes = slotBytes;
  }

  take(bytes: number): Buffer {
    if (bytes > this.#slotBytes) return ownMemory(bytes);
    const slot = this.#free.pop() ?? Buffer.allocUnsafeSlow(this.#slotBytes).buffer;
    return Buffer.from(slot, 0, bytes);
  }

  /** Hands a piece to the consumer, which is then done with the piece before the previous one. */
  give({ buffer }: Buffer): void {
    if (buffer.byteLength !== this.#slotBytes) return;
    this.#given.push(buffer);
    const [oldest] = this.#given;
    if (oldest === undefined || this.#given.length <= stillLookedAt) return;
    this.#given.shift();
    this.#free.push(oldest);
  }

  /** Returns a buffer that is no longer in use, or never was. */
  putBack({ buffer }: Buffer): void {
    if (buffer.byteLength === this.#slotBytes) this.#free.push(buffer);
  }
}

export function ownMemory(bytes: number): Buffer {
  buffersSpent(bytes);
  return Buffer.allocUnsafeSlow(bytes);
}
