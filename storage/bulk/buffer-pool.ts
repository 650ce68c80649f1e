/**
 * Memory for the pieces of bulk that a reader gives on, used again when its consumer is done with
 * them. Fresh buffers would cost page faults.
 */
import { buffersSpent } from './buffer-collection.ts';

/** Pieces given last that a consumer may still look at when it asks for the next. */
const stillLookedAt = 2;

/**
 * In use at a time: one with the consumer, one that waits for it, one that it may have asked for,
 * one being read ahead. A larger piece gets memory of its own.
 */
export class PieceSlots {
  readonly #slotBytes: number;
  readonly #free: ArrayBufferLike[] = [];
  /** Of the pieces given last: the consumer may still look at them. */
  readonly #given: ArrayBufferLike[] = [];

  constructor(slotBytes: number) {
    this.#slotBytes = slotBytes;
  }

  take(bytes: number): Buffer {
    if (bytes > this.#slotBytes) return ownMemory(bytes);
    const slot = this.#free.pop() ?? Buffer.allocUnsafeSlow(this.#slotBytes).buffer;
    return Buffer.from(slot, 0, bytes);
  }

  /** It goes to the consumer, which is then done with the piece before the previous one. */
  give({ buffer }: Buffer): void {
    if (buffer.byteLength !== this.#slotBytes) return;
    this.#given.push(buffer);
    const [oldest] = this.#given;
    if (oldest === undefined || this.#given.length <= stillLookedAt) return;
    this.#given.shift();
    this.#free.push(oldest);
  }

  /** Nobody looks at it any more, or ever has. */
  putBack({ buffer }: Buffer): void {
    if (buffer.byteLength === this.#slotBytes) this.#free.push(buffer);
  }
}

export function ownMemory(bytes: number): Buffer {
  buffersSpent(bytes);
  return Buffer.allocUnsafeSlow(bytes);
}
