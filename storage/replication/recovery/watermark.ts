/**
 * The watermark of a replica (DUAL-5). It says up to which index and term everything was
 * acknowledged, and names the change in progress that removes something. Recovery of a pair refuses
 * a side that lacks something below the watermark, and completes the named change on both sides.
 *
 * The watermark may be behind what was acknowledged, but never ahead. Before a truncation, a reset
 * or the publication of a snapshot, it is lowered and names the change, durably. The name is
 * cleared, durably, before the change is acknowledged. It is one file, replaced by rename.
 *
 * It also says which snapshot there was. Without a snapshot, a log may begin anywhere if its Raft
 * library keeps snapshots elsewhere. Without a watermark, no such library has written the log yet.
 */
import { dirname } from 'node:path';

import { z } from 'zod';

import { assert, fail, hasCode } from '../../../core/errors.ts';
import { readWhole, writeDurably } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { refuseNewerFormat } from '../../files/format-name.ts';

/** A change of the log in progress. `replace` cuts to `index - 1` and names the first new entry. */
export type NamedLogChange =
  | { readonly kind: 'truncate'; readonly lastKept: bigint }
  | { readonly kind: 'replace'; readonly index: bigint; readonly term: bigint }
  | { readonly kind: 'reset'; readonly to: bigint };

/** A snapshot that is being published. */
export interface NamedSnapshot {
  /** Its last included index. */
  readonly index: bigint;
  /** The tag under which both sides have prepared it; null without a mirror. */
  readonly tag: string | null;
}

export interface NamedChange {
  readonly log: NamedLogChange | null;
  readonly snapshot: NamedSnapshot | null;
}

/** Everything up to `index`, whose entry has this term, was acknowledged; 0 claims nothing. */
export interface LogPosition {
  readonly index: bigint;
  readonly term: bigint;
}

export interface WatermarkState extends LogPosition {
  readonly named: NamedChange | null;
  /** A snapshot of this last included index, or a later one, is there; absent if unknown. */
  readonly snapshot?: bigint | undefined;
}

const i64 = z
  .string()
  .regex(/^-?\d{1,19}$/)
  .transform((text) => BigInt(text));

const watermarkSchema = z.strictObject({
  format: z.literal('quorumshift-watermark/1'),
  index: i64,
  term: i64,
  named: z
    .strictObject({
      log: z
        .discriminatedUnion('kind', [
          z.strictObject({ kind: z.literal('truncate'), lastKept: i64 }),
          z.strictObject({ kind: z.literal('replace'), index: i64, term: i64 }),
          z.strictObject({ kind: z.literal('reset'), to: i64 }),
        ])
        .nullable(),
      snapshot: z.strictObject({ index: i64, tag: z.string().nullable() }).nullable(),
    })
    .nullable(),
  snapshot: i64.optional(),
});

/** Some hundred bytes. */
const maxBytes = 4096;

export class Watermark {
  readonly #files: FileLayer;
  readonly #path: string;
  #state: WatermarkState;
  #acknowledged: LogPosition | null = null;
  #snapshot: bigint | undefined;
  #isStored: boolean;
  #writing: Promise<void> = Promise.resolve();

  private constructor(files: FileLayer, path: string, stored: WatermarkState | null) {
    this.#files = files;
    this.#path = path;
    this.#state = stored ?? { index: 0n, term: 0n, named: null };
    this.#snapshot = this.#state.snapshot;
    this.#isStored = stored !== null;
  }

  /**
   * The watermark at `path`; one that claims nothing where there is no file. What was read is
   * durable when it resolves.
   * @throws `data.corrupt`
   */
  static async open(files: FileLayer, path: string): Promise<Watermark> {
    const bytes = await readWhole(files, path, maxBytes);
    // The process that wrote it may have been killed between the rename and this sync.
    await files.syncDirectory(dirname(path));
    return new Watermark(files, path, bytes && decode(path, bytes));
  }

  get state(): WatermarkState {
    return this.#state;
  }

  /**
   * The last acknowledged entry; null if none was acknowledged since a change that removed
   * something.
   */
  get lastAcknowledged(): LogPosition | null {
    return this.#acknowledged;
  }

  /** Whether its file is there. */
  get isStored(): boolean {
    return this.#isStored;
  }

  /** Durably creates its file if there is none. */
  async store(): Promise<void> {
    if (!this.#isStored) await this.#change((state) => ({ ...state }));
  }

  /** The snapshot that is published; durable with the next change. */
  holdsSnapshot(index: bigint): void {
    this.#snapshot = index;
  }

  /**
   * Names a change before its first effect, with the acknowledged position that it leaves as it is.
   * Durable when resolved.
   */
  name(named: NamedChange, position: LogPosition): Promise<void> {
    return this.#change(() => {
      assert(this.#state.named === null, 'one change at a time has a name');
      this.#acknowledged = null;
      return { ...this.#state, index: position.index, term: position.term, named };
    });
  }

  /** The named change is on every side. Durable when resolved. */
  clearName(): Promise<void> {
    return this.#change((state) => (state.named === null ? state : { ...state, named: null }));
  }

  /** Records what the last acknowledgement reached. {@link advance} makes it durable later. */
  acknowledged(position: LogPosition): void {
    this.#acknowledged = position;
  }

  /** Raises the watermark to what was acknowledged; not while a change is named. */
  advance(): Promise<void> {
    return this.#change((state) => {
      const reached = this.#acknowledged;
      return reached === null || state.named !== null ? state : { ...state, ...reached };
    });
  }

  /**
   * Resolves when nothing is being written, so the next process that opens it is the only writer.
   */
  settled(): Promise<void> {
    return this.#writing;
  }

  #change(change: (state: WatermarkState) => WatermarkState): Promise<void> {
    const written = this.#writing.then(async () => {
      const changed = change(this.#state);
      if (changed === this.#state) return;
      const state = { ...changed, snapshot: this.#snapshot };
      if (this.#isStored && isSame(state, this.#state)) return;
      await writeDurably(this.#files, this.#path, encode(state));
      this.#state = state;
      this.#isStored = true;
    });
    this.#writing = written.catch(() => {});
    return written;
  }
}

function isSame(a: WatermarkState, b: WatermarkState): boolean {
  const isSamePosition = a.index === b.index && a.term === b.term;
  return isSamePosition && a.named === b.named && a.snapshot === b.snapshot;
}

function encode(state: WatermarkState): Buffer {
  const text = (_: string, value: unknown) => (typeof value === 'bigint' ? `${value}` : value);
  const json = { format: 'quorumshift-watermark/1', ...state };
  return Buffer.from(`${JSON.stringify(json, text)}\n`);
}

function decode(file: string, bytes: Buffer): WatermarkState {
  try {
    const json: unknown = JSON.parse(bytes.toString('utf8'));
    refuseNewerFormat(file, json, watermarkSchema.shape.format.value);
    const { format: _, ...state } = watermarkSchema.parse(json);
    return state;
  } catch (cause) {
    if (hasCode(cause, 'format.newer')) throw cause;
    throw fail('data.corrupt', { file, offset: 0, reason: 'it is not a watermark' }, { cause });
  }
}
