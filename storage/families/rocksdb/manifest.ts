/** Reads which tables and write-ahead logs a database needs from its MANIFEST. */
import { join } from 'node:path';

import { nodeFileLayer as files } from '../../files/node-file-layer.ts';
import { namedManifest } from './lost-manifest.ts';
import { surveyLog, tornPayload, type SurveyedLog } from './record-log.ts';

export interface Manifest extends Pick<SurveyedLog, 'garbledAt' | 'holeAt'> {
  readonly path: string;
  readonly number: number;
  /** The numbers of the live tables. */
  readonly tables: ReadonlySet<number>;
  /** Whether every field of every edit is known, so that `tables` is certain to be complete. */
  readonly isUnderstood: boolean;
  /** The first write-ahead log that counts. Earlier ones are in tables. */
  readonly firstLog: number;
  /** The first log according to a torn last edit; 0 without one, or if too little of it is left. */
  readonly tornFirstLog: number;
  /**
   * No write after this sequence number is in a table. It is the number that the MANIFEST begins
   * with, or the highest of any table since. Later edits state a number too, but RocksDB 6.17
   * includes the writes that are only in a log (`LogAndApplyHelper` in db/version_set.cc).
   */
  readonly flushedSequence: number;
  /** The highest sequence number in any table that it has ever listed. */
  readonly tableSequence: number;
  /** Whether it was written by a RocksDB that counts only flushed writes, such as 7.8. */
  readonly isExact: boolean;
  /** Whether an edit after its initial state has retired logs. */
  readonly hasFlush: boolean;
  /** Whether a writer has added an edit since, or has begun another MANIFEST. */
  readonly hasChanged: () => Promise<boolean>;
}

/** An edit has about 100 bytes for each table. The rest of a longer one is not read. */
const maxEditBytes = 16 << 20;

/** The tags of an edit's fields (db/version_edit.h). */
const Tag = {
  LOG_NUMBER: 2,
  NEXT_FILE: 3,
  LAST_SEQUENCE: 4,
  DELETED_TABLE: 6,
  NEW_TABLE_2: 100,
  NEW_TABLE_4: 103,
} as const;
/** The first three of those, the previous log, oldest log to keep, and last column family. */
const numberTags = new Set([2, 3, 4, 9, 10, 203]);
const comparatorTag = 1;
/** A tag with this bit is followed by a string that may be ignored. */
const optionalBit = 1 << 13;
/** Ends the named properties of a `NEW_TABLE_4`. */
const endOfProperties = 1;

export function tableName(number: number): string {
  return `${String(number).padStart(6, '0')}.sst`;
}

/**
 * Returns null if CURRENT names no MANIFEST that exists, which RocksDB reports itself.
 * @throws `data.corrupt` for damage that no crash leaves
 */
export async function readManifest(directory: string): Promise<Manifest | null> {
  const name = await namedManifest(directory);
  if (name === null || !(await files.list(directory)).includes(name)) return null;
  const path = join(directory, name);
  const [hasChanged, intact, torn] = [
    await watchManifest(directory, name),
    new Edits(),
    new Edits(),
  ];
  const { tornAt, garbledAt, holeAt } = await surveyLog(
    path,
    (edit) => intact.apply(edit),
    maxEditBytes,
  );
  if (tornAt !== null) torn.apply(await tornPayload(path, tornAt));
  return {
    path,
    number: Number(name.slice('MANIFEST-'.length)),
    garbledAt,
    holeAt,
    flushedSequence: Math.max(intact.statedSequence ?? 0, intact.tableSequence),
    tableSequence: intact.tableSequence,
    isExact: intact.hasInitialSequence && intact.hasChanges,
    hasFlush: intact.hasFlush,
    tables: intact.tables,
    isUnderstood: intact.isUnderstood,
    firstLog: intact.firstLog,
    tornFirstLog: torn.firstLog,
    hasChanged,
  };
}

/** Returns {@link Manifest.hasChanged} for the MANIFEST that CURRENT has just named. */
export async function watchManifest(
  directory: string,
  name: string | null,
): Promise<() => Promise<boolean>> {
  const size = async () => name && (await files.stat(join(directory, name)))?.bytes;
  const before = await size();
  return async () => (await namedManifest(directory)) !== name || (await size()) !== before;
}

/** The result of a series of edits. */
class Edits {
  readonly tables = new Set<number>();
  firstLog = 0;
  statedSequence: number | undefined;
  tableSequence = 0;
  /** RocksDB 6.17 gives no sequence number with the initial state. */
  hasInitialSequence = false;
  hasChanges = false;
  hasFlush = false;
  isUnderstood = true;

  apply(edit: Buffer): void {
    const before = this.tableSequence;
    const fields = new Fields(edit);
    const numbers = this.#applyTables(fields);
    this.isUnderstood &&= fields.isAtEnd() && edit.length < maxEditBytes;
    const sequence = numbers.get(Tag.LAST_SEQUENCE);
    // Only the edits of the initial state do not name the next file.
    const isChange = numbers.has(Tag.NEXT_FILE);
    const isFlush = isChange && numbers.has(Tag.LOG_NUMBER);
    this.firstLog = numbers.get(Tag.LOG_NUMBER) ?? this.firstLog;
    this.hasInitialSequence ||= !isChange && sequence !== undefined;
    this.hasChanges ||= isChange;
    this.hasFlush ||= isFlush;
    // If no table shows how far a flush went, the stated number is the only bound.
    if (this.statedSequence === undefined || (isFlush && this.tableSequence === before))
      this.statedSequence = sequence;
  }

  /** Reads an edit up to its first unknown field. Returns its numbers by their tags. */
  #applyTables(fields: Fields): ReadonlyMap<number, number> {
    const numbers = new Map<number, number>();
    while (!fields.isAtEnd()) {
      const tag = fields.number();
      if (tag === Tag.DELETED_TABLE) this.tables.delete(fields.tableNumber());
      else if (tag === Tag.NEW_TABLE_2 || tag === Tag.NEW_TABLE_4) this.#addTable(fields, tag);
      else if (numberTags.has(tag)) numbers.set(tag, fields.number());
      else if (tag === comparatorTag || (tag & optionalBit) !== 0) fields.skipString();
      else break;
    }
    return numbers;
  }

  #addTable(fields: Fields, tag: number): void {
    const number = fields.tableNumber();
    if (number > 0) this.tables.add(number);
    // Its size, its first and last key, and its lowest and highest sequence number.
    fields.number();
    fields.skipString();
    fields.skipString();
    fields.number();
    this.tableSequence = Math.max(this.tableSequence, fields.number());
    if (tag !== Tag.NEW_TABLE_4) return;
    while (!fields.isAtEnd() && fields.number() !== endOfProperties) fields.skipString();
  }
}

class Fields {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  isAtEnd(): boolean {
    return this.#at >= this.#bytes.length;
  }

  /** Reads a varint. It counts as 0 if its end is missing or zeroed. */
  number(): number {
    for (let value = 0, factor = 1; ; factor *= 0x80) {
      const byte = this.#bytes[this.#at++] ?? 0;
      if (byte === 0) return 0;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
  }

  /** Reads a table's level and number, and returns the number. */
  tableNumber(): number {
    this.number();
    return this.number();
  }

  skipString(): void {
    const length = this.number();
    this.#at += length;
  }
}
