/** Writes to a file while the caller encodes what comes next, in buffers that are reused. */
import { WorkBehind } from '../../bulk/background-work.ts';
import { ownMemory } from '../../bulk/buffer-pool.ts';
import { SyncBehind } from '../../files/background-sync.ts';
import type { FileHandle } from '../../files/file-layer.ts';

/** Callers encode about this many bytes of entries at a time. */
export const pieceBytes = 1024 * 1024;

const slotBytes = 2 * pieceBytes;
const slots = 3;
/** For less, fresh memory is cheap, and an idle replica then holds none. */
const minSlotUse = 256 * 1024;

export interface FilePart {
  readonly bytes: Uint8Array;
  readonly position: number;
}

export class WriteBehind {
  readonly #file: FileHandle;
  readonly #writes = new WorkBehind();
  readonly #syncs: SyncBehind;
  readonly #slots: Buffer[] = [];
  #turn = 0;

  constructor(file: FileHandle) {
    this.#file = file;
    this.#syncs = new SyncBehind(() => file.sync(), { everyBytes: 16 * pieceBytes });
  }

  /** Memory for the next {@link write}; not cleared. @throws why an earlier write has failed */
  async memory(bytes: number): Promise<Buffer> {
    await this.#writes.atMost(bytes > slotBytes ? 0 : slots - 1);
    if (bytes < minSlotUse || bytes > slotBytes) return ownMemory(bytes);
    this.#turn = (this.#turn + 1) % slots;
    return (this.#slots[this.#turn] ??= Buffer.allocUnsafeSlow(slotBytes)).subarray(0, bytes);
  }

  write(parts: readonly FilePart[]): void {
    this.#writes.add(this.#writeAll(parts));
  }

  async #writeAll(parts: readonly FilePart[]): Promise<void> {
    for (const { bytes, position } of parts) {
      await this.#file.write(bytes, position);
      this.#syncs.written(bytes.length);
    }
  }

  /** Everything is in the file, but not yet durable. */
  flush(): Promise<void> {
    return this.#writes.atMost(0);
  }

  async sync(what?: 'data'): Promise<void> {
    await this.flush();
    await this.#syncs.running;
    await this.#file.sync(what);
  }

  /** Waits until nothing uses the file, whether it has failed or not. */
  async ended(): Promise<void> {
    await this.#writes.ended();
    await this.#syncs.running?.catch(() => {});
  }
}
