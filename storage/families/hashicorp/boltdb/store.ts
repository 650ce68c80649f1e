/**
 * raft-boltdb's store: one bbolt file, `raft.db`, with the buckets `logs` and `conf`. The key of an
 * entry is its index. The log may have gaps, because the library keeps old entries when it installs
 * a snapshot.
 */
import { join } from 'node:path';

import type { ReadOptions } from '../../../contracts.ts';
import { lastIndexOf, splitBatch, type EntryBatch } from '../../../entry-batch.ts';
import type { TimeFormat } from '../../../time-format.ts';
import type { Bucket } from '../bbolt/bolt-file.ts';
import { createBoltFile, newPageSize } from '../bbolt/bolt-writer.ts';
import { treeBytes } from '../bbolt/page-writer.ts';
import { isBucket, keyBytes, keyStart, valueBytes, type TreePage } from '../bbolt/pages.ts';
import { BatchBuilder, LogFields } from '../log-payload.ts';
import { MsgpackError } from '../msgpack.ts';
import {
  isWriting,
  requireStored,
  type LogRange,
  type RaftStore,
  type StoreFormat,
  type StoreOptions,
} from '../raft-store.ts';
import { StableFile } from '../stable-file.ts';
import { pieceBytes } from '../write-behind.ts';
import { readBE } from '../words.ts';
import { decodeEntry, entryItems, indexKey, indexKeyBytes, timeFormatOf } from './entry-codec.ts';

const fileName = 'raft.db';
const logBucket = 'logs';

/**
 * A reader stays on one transaction for this many later ones. Moving on discards its read-ahead,
 * and staying keeps the writer from reusing a few pages of each commit.
 */
const maxPinnedCommits = 256n;

export const boltdbFormat: StoreFormat = {
  name: 'boltdb',
  lockedFile: fileName,
  isLittleEndian: false,
  isGapless: false,
  needsTimeFormat: true,
  maxPayloadBytes: 64 * 1024 * 1024,
  // An import may cut its batches elsewhere, and each ends a leaf.
  importedBytes: (batch) =>
    treeBytes(entryItems(batch), { bulk: true, pageSize: newPageSize }) + newPageSize,
  ownName: fileName,
  rivalName: 'wal',
  create: (files, directory) => createBoltFile(files, join(directory, fileName)),
  open: (options) => {
    const { files, directory, mode, isCopy = false, isAudited = false } = options;
    const buckets = { stableBucket: 'conf', otherBucket: logBucket };
    const file = {
      files,
      path: join(directory, fileName),
      isWriting: isWriting(mode),
      isPeeking: mode === 'peek',
      isCopy,
      isAudited,
      ...buckets,
    };
    return StableFile.open(file, (stable) => new BoltdbStore(options, stable).load());
  },
};

class BoltdbStore implements RaftStore {
  readonly stable: StableFile;
  readonly warnings: readonly string[] = [];
  range: LogRange | null = null;
  gap: LogRange | null = null;
  readonly #options: StoreOptions;
  /** The range that the transaction in progress will have. */
  #next: LogRange | null = null;
  /** The last transaction that removes entries. It may still be in progress. */
  #cutTxid = 0n;
  /** Present if the search for gaps has read the whole log, which then need not be read again. */
  #scanned?: { format: TimeFormat | null };

  constructor(options: StoreOptions, stable: StableFile) {
    this.#options = options;
    this.stable = stable;
  }

  get hazards(): readonly string[] {
    return this.stable.hazards;
  }

  async load(): Promise<this> {
    const bucket = this.stable.committed.buckets.get(logBucket);
    const first = bucket && (await this.#firstAfterGaps(bucket));
    if (bucket === undefined || first === undefined) return this;
    const leaf = await this.stable.file.lastLeaf(bucket);
    const last = leaf.count > 0 ? this.#indexAt(leaf, leaf.count - 1) : -1n;
    if (last < first) throw this.#damaged(leaf, 'the keys of the log are out of order');
    this.#next = this.range = { first, last };
    return this;
  }

  /** Finds the first index after the log's last gap. Undefined if the log is empty. */
  async #firstAfterGaps(bucket: Bucket): Promise<bigint | undefined> {
    const { gapsUpTo } = this.#options;
    let [first, last]: (bigint | undefined)[] = [];
    if (gapsUpTo === null) this.#scanned = { format: null };
    for await (const leaves of this.stable.file.leaves(bucket)) {
      if (this.#scanned) this.#scanned.format = timeFormatAfter(this.#scanned.format, leaves);
      for (const leaf of leaves.filter(({ count }) => count > 0)) {
        const end = this.#indexAt(leaf, leaf.count - 1);
        const isUnbroken = last !== undefined && end === last + BigInt(leaf.count);
        for (let i = isUnbroken ? leaf.count : 0; i < leaf.count; i += 1) {
          const index = this.#indexAt(leaf, i);
          if (last !== undefined && index <= last) {
            throw this.#damaged(leaf, 'the keys of the log are out of order');
          }
          if (last !== undefined && index > last + 1n)
            this.gap = { first: last + 1n, last: index - 1n };
          if (last === undefined || index > last + 1n) first = index;
          last = index;
        }
        last = end;
        if (gapsUpTo !== null && end > gapsUpTo) return first;
      }
    }
    return first;
  }

  async findTimeFormat(): Promise<TimeFormat | null> {
    const bucket = this.stable.committed.buckets.get(logBucket);
    if (bucket === undefined) return null;
    if (this.#scanned) return this.#scanned.format;
    let found: TimeFormat | null = null;
    for await (const leaves of this.stable.file.leaves(bucket)) {
      found = timeFormatAfter(found, leaves);
      if (found === 'short') break;
    }
    return found;
  }

  async *read(
    from: bigint,
    to: bigint,
    options: Required<ReadOptions>,
  ): AsyncGenerator<EntryBatch> {
    const builder = new BatchBuilder(from, options);
    while (builder.nextIndex <= to) {
      const { last } = requireStored(this.#options.instance, this.range, builder.nextIndex);
      const { committed } = this.stable;
      const unpin = this.stable.pin();
      try {
        const bucket = committed.buckets.get(logBucket) as Bucket;
        for await (const batch of this.#batches(bucket, builder, to < last ? to : last)) {
          yield batch;
          const age = this.stable.committed.txid - committed.txid;
          if (age >= maxPinnedCommits || (age > 0n && this.#cutTxid > committed.txid)) break;
        }
      } finally {
        unpin();
      }
    }
  }

  /** Reads entries in batches. The builder is empty whenever a batch is yielded. */
  async *#batches(bucket: Bucket, builder: BatchBuilder, to: bigint): AsyncGenerator<EntryBatch> {
    const from = builder.nextIndex;
    const fields = new LogFields();
    let left = Number(to - from + 1n);
    let isFirst = true;
    const walk = { from: indexKey(from), to: indexKey(to) };
    for await (const leaves of this.stable.file.leaves(bucket, walk)) {
      for (const leaf of leaves) {
        let i = 0;
        if (isFirst) while (i < leaf.count && this.#indexAt(leaf, i) < from) i += 1;
        isFirst = false;
        for (; i < leaf.count && left > 0; i += 1, left -= 1) {
          this.#decode(leaf, i, builder, fields);
          if (!builder.hasRoomFor(fields)) yield builder.take() as EntryBatch;
          builder.add(fields, leaf.bytes);
        }
      }
    }
    if (left > 0) throw this.#missing({ page: 0 }, builder);
    yield builder.take() as EntryBatch;
  }

  #decode(leaf: TreePage, i: number, builder: BatchBuilder, fields: LogFields): void {
    const { bytes } = leaf;
    const key = this.#keyAt(leaf, i);
    if (!builder.isNext(readBE(bytes, key), readBE(bytes, key + 4))) {
      throw this.#missing(leaf, builder);
    }
    const value = key + indexKeyBytes;
    try {
      decodeEntry(bytes, value, value + valueBytes(leaf, i), fields);
    } catch (error) {
      if (!(error instanceof MsgpackError)) throw error;
      throw this.#damaged(leaf, `entry ${builder.nextIndex} is invalid, because ${error.message}`);
    }
    if (!builder.isNext(fields.indexHigh, fields.indexLow) || fields.termHigh >= 2 ** 31) {
      throw this.#damaged(leaf, `entry ${builder.nextIndex} has a wrong index or term`);
    }
  }

  #keyAt(leaf: TreePage, i: number): number {
    if (keyBytes(leaf, i) === indexKeyBytes && !isBucket(leaf, i)) return keyStart(leaf, i);
    throw this.#damaged(leaf, 'a key of the log is not an index');
  }

  #indexAt(leaf: TreePage, i: number): bigint {
    return leaf.bytes.readBigUInt64BE(this.#keyAt(leaf, i));
  }

  #missing(leaf: Pick<TreePage, 'page'>, { nextIndex }: BatchBuilder): Error {
    return this.#damaged(leaf, `entry ${nextIndex} is missing, and no snapshot covers the gap`);
  }

  #damaged({ page }: Pick<TreePage, 'page'>, reason: string): Error {
    return this.stable.file.pages.damaged(page, reason);
  }

  async keep({ first, last }: LogRange): Promise<void> {
    const transaction = await this.stable.transaction();
    this.#cutTxid = transaction.nextTxid;
    const log = transaction.bucket(logBucket);
    if (last < first) log.clear();
    else await log.keep(indexKey(first), indexKey(last));
    this.#next = last < first ? null : { first, last };
  }

  async append(batch: EntryBatch, timeFormat?: TimeFormat): Promise<void> {
    const log = (await this.stable.transaction()).bucket(logBucket);
    const bulk = this.#options.mode === 'import';
    for (const piece of splitBatch(batch, pieceBytes))
      await log.append(entryItems(piece, timeFormat), { bulk });
    this.#next = { first: this.#next?.first ?? batch.firstIndex, last: lastIndexOf(batch) };
  }

  async commit(): Promise<void> {
    if (this.stable.isChanged) await this.stable.commit(() => void (this.range = this.#next));
  }

  close(): Promise<void> {
    return this.stable.close();
  }
}

/** The format of a log that has had `before` so far, and continues with these leaves. */
function timeFormatAfter(
  before: TimeFormat | null,
  leaves: readonly TreePage[],
): TimeFormat | null {
  let found = before;
  for (const leaf of leaves) {
    for (let i = 0; i < leaf.count && found !== 'short'; i += 1) {
      const value = keyStart(leaf, i) + keyBytes(leaf, i);
      const format = timeFormatOf(leaf.bytes, value, value + valueBytes(leaf, i));
      if (found !== 'long' || format === 'short') found = format ?? found;
    }
  }
  return found;
}
