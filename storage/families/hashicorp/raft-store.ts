/** What the two formats have in common: a log, and stable keys in a bbolt file. */
import { fail } from '../../../core/errors.ts';
import type { ReadOptions, StrayFile } from '../../contracts.ts';
import type { EntryBatch } from '../../entry-batch.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import type { TimeFormat } from '../../time-format.ts';
import type { StableFile } from './stable-file.ts';

/** Both inclusive. An empty range has `last === first - 1n`. */
export interface LogRange {
  readonly first: bigint;
  readonly last: bigint;
}

/** Changes take effect in the order of the calls, and are durable after {@link commit}. */
export interface RaftStore {
  readonly stable: StableFile;
  /** The durable entries behind the last gap; null if there are none. */
  readonly range: LogRange | null;
  /** The indexes of the last gap that the opening has found. */
  readonly gap: LogRange | null;
  readonly warnings: readonly string[];
  readonly hazards: readonly string[];
  /**
   * Reads the entries `from..to` in batches.
   * @throws `log.out-of-range`, `data.corrupt`
   */
  read(from: bigint, to: bigint, options: Required<ReadOptions>): AsyncIterable<EntryBatch>;
  /**
   * Finds the time format of the stored entries, before any change. One short time decides, because
   * releases before 0.10.0 appended long ones for every program. Absent if there is only one
   * format.
   */
  findTimeFormat?(): Promise<TimeFormat | null>;
  /** Removes all entries outside `range`. If it is empty, the next entry will be its `first`. */
  keep(range: LogRange): Promise<void>;
  /** Appends a batch. The caller may reuse the batch's bytes when this resolves. */
  append(batch: EntryBatch, timeFormat?: TimeFormat): Promise<void>;
  /** Commits the changes, including what has been set in {@link stable}. */
  commit(): Promise<void>;
  close(): Promise<void>;
}

/**
 * `peek` reads a store that a program is writing. `import` writes many entries between two commits.
 */
export type StoreMode = 'peek' | 'read' | 'write' | 'import';

export interface StoreOptions {
  readonly files: FileLayer;
  readonly directory: string;
  /** For messages. */
  readonly instance: string;
  readonly mode: StoreMode;
  /**
   * Gaps are looked for up to this index, or everywhere if it is null. A later gap is damage, and
   * is found when it is read.
   */
  readonly gapsUpTo: bigint | null;
  /** As in OpenContext. */
  readonly skipsStrayFiles?: boolean;
  readonly isCopy?: boolean;
  readonly isAudited?: boolean;
}

export interface StoreFormat {
  /** Name and URI scheme of the family. */
  readonly name: string;
  /** The bbolt file, relative to the directory. A program locks it. */
  readonly lockedFile: string;
  /** Whether the library stores numbers among the stable keys little-endian. */
  readonly isLittleEndian: boolean;
  /** As in FamilyLimits. */
  readonly isGapless: boolean;
  readonly needsTimeFormat?: boolean;
  readonly maxPayloadBytes: number;
  /** Returns an upper bound of the bytes that an import writes for these entries. */
  importedBytes(batch: EntryBatch): number;
  /** The name in the directory that belongs to this format, and the one of the other format. */
  readonly ownName: string;
  readonly rivalName: string;
  /** Creates an empty store. Only the names in `directory` itself are not yet durable. */
  create(files: FileLayer, directory: string): Promise<void>;
  /** Explains why a directory without {@link lockedFile} is damaged; null if it is just empty. */
  lostIndex?(files: FileLayer, directory: string): Promise<string | null>;
  /** Lists the foreign files inside the store, if that is a directory. */
  strayFiles?(files: FileLayer, directory: string): Promise<StrayFile[]>;
  open(options: StoreOptions): Promise<RaftStore>;
}

export function isWriting(mode: StoreMode): boolean {
  return mode === 'write' || mode === 'import';
}

/**
 * Checks that the log's range includes `index`, and returns the range.
 * @throws `log.out-of-range` for an entry that has been removed since its read began
 */
export function requireStored(instance: string, range: LogRange | null, index: bigint): LogRange {
  if (range !== null && index >= range.first && index <= range.last) return range;
  const { first, last } = range ?? { first: 1n, last: 0n };
  throw fail('log.out-of-range', { instance, index, first, last });
}
