/**
 * raft-wal's store: the directory `wal/` with segment files, and `wal-meta.db`, a bbolt file that
 * has the list of segments and the stable keys.
 *
 * A program that is set to BoltDB would ignore `wal/`, create `raft.db` and start empty. A new
 * store therefore has a guard: `raft.db` is a symbolic link into a directory that does not exist.
 * Such a program cannot create the file, and one that is set to WAL finds no file there.
 */
import { join } from 'node:path';

import { fail } from '../../../../core/errors.ts';
import type { ReadOptions } from '../../../contracts.ts';
import type { EntryBatch } from '../../../entry-batch.ts';
import { makeDirectories } from '../../../files/durable-files.ts';
import { namesIn, straysIn } from '../../../side-files.ts';
import { withBoltFile } from '../bbolt/bolt-file.ts';
import { createBoltFile } from '../bbolt/bolt-writer.ts';
import {
  isWriting,
  type LogRange,
  type RaftStore,
  type StoreFormat,
  type StoreOptions,
} from '../raft-store.ts';
import { StableFile } from '../stable-file.ts';
import { maxEntryBytes } from './frames.ts';
import { decodeSegmentList, idInName, segmentName, type SegmentInfo } from './segment-list.ts';
import { damagedAt, scanSegment } from './segment-scan.ts';
import { framesBytes } from './segment-writer.ts';
import { checkTail } from './torn-tail.ts';
import { WalLog } from './wal-log.ts';
import { listBucket, listKey, WalWriter } from './wal-writer.ts';

const walName = 'wal';
const metaName = 'wal-meta.db';
const metaNames = [metaName, `${metaName}.tmp`];
const guardName = 'raft.db';
const guardTarget = 'this-node-must-be-set-to-wal/raft.db';

/**
 * Returns the store format of raft-wal.
 * @param segmentBytes the size at which a segment is sealed; the library's default if absent
 */
export function walFormat(segmentBytes = 64 * 1024 * 1024): StoreFormat {
  return {
    name: 'wal',
    lockedFile: join(walName, metaName),
    isLittleEndian: true,
    isGapless: true,
    // The frame's own fields take at most 26 bytes more than those of the canonical payload.
    maxPayloadBytes: maxEntryBytes - 32,
    // With its part of the index, and room for the segment's other frames and its list entry.
    importedBytes: (batch) => framesBytes(batch) + 4 * batch.count + 256,
    ownName: walName,
    rivalName: guardName,
    create: async (files, directory) => {
      await makeDirectories(files, join(directory, walName));
      await createBoltFile(files, join(directory, walName, metaName));
      await files.syncDirectory(join(directory, walName));
      await files.makeLink?.(join(directory, guardName), guardTarget);
    },
    lostIndex: async (files, directory) => {
      const names = await namesIn(files, join(directory, walName));
      const hasSegments = names.some((name) => idInName(name) !== null);
      return hasSegments ? 'it is missing, and raft-wal would delete all segments' : null;
    },
    strayFiles: (files, directory) =>
      straysIn(
        files,
        join(directory, walName),
        (name) => metaNames.includes(name) || idInName(name) !== null,
      ),
    open: (options) => {
      const { files, directory, mode, isCopy = false, isAudited = false } = options;
      const path = join(directory, walName, metaName);
      const buckets = { stableBucket: 'stable', otherBucket: listBucket };
      return StableFile.open(
        {
          files,
          path,
          isWriting: isWriting(mode),
          isPeeking: mode === 'peek',
          isCopy,
          isAudited,
          ...buckets,
        },
        async (stable) => {
          const stored = (await stable.items(listBucket)).find(({ key }) => key === listKey);
          const list = stored
            ? decodeSegmentList(path, stored.value)
            : { nextId: 0n, segments: [] };
          const log = new WalLog({ ...options, directory: join(directory, walName) }, list);
          return new WalStore(options, { files, log, stable, segmentBytes }).load();
        },
      );
    },
  };
}

class WalStore implements RaftStore {
  readonly stable: StableFile;
  readonly gap = null;
  readonly warnings: string[] = [];
  readonly hazards: string[];
  readonly #options: StoreOptions;
  readonly #log: WalLog;
  readonly #writer: WalWriter;

  constructor(options: StoreOptions, parts: ConstructorParameters<typeof WalWriter>[0]) {
    this.#options = options;
    this.#log = parts.log;
    this.#writer = new WalWriter(parts);
    this.stable = parts.stable;
    this.hazards = [...parts.stable.hazards];
  }

  get range(): LogRange | null {
    return this.#log.range;
  }

  async load(): Promise<this> {
    const log = this.#log;
    const names = new Set(await namesIn(this.#options.files, log.directory));
    for (const info of log.list.segments) {
      const isThere = names.delete(segmentName(info));
      // The library lists a segment before it creates the file. Quorumshift does the reverse.
      if (!isThere && (info.sealTime !== null || this.stable.note !== null)) {
        throw damagedAt({ path: log.pathOf(info) }, 0, 'the segment is missing');
      }
      if (info.sealTime === null) await this.#loadTail(info, isThere);
      else if (info.indexStart === 0) {
        this.warnings.push(
          `${log.pathOf(info)} has no index, so raft-wal cannot read it; a copy repairs that`,
        );
      }
    }
    for (const name of names) await this.#judgeUnlisted(name);
    return this;
  }

  async #loadTail(info: SegmentInfo, isThere: boolean): Promise<void> {
    const log = this.#log;
    const path = log.pathOf(info);
    if (isThere) {
      const segment = await log.openSegment(info, 'read');
      try {
        log.tail = await scanSegment(segment);
        // A program that is running writes there right now.
        const isTorn = this.#options.mode !== 'peek' && (await checkTail(segment, log.tail));
        if (isTorn) this.warnings.push(`${path} ends with an unfinished write, which is ignored`);
      } finally {
        await segment.handle.close();
      }
    } else this.warnings.push(`${path} is missing, as after a crash before its first entry`);
    if (info.minIndex > info.baseIndex && info.minIndex > log.lastIndexOf(info)) {
      throw damagedAt({ path }, log.tail.end, `it ends before entry ${info.minIndex}`);
    }
  }

  async #judgeUnlisted(name: string): Promise<void> {
    if (metaNames.includes(name)) return;
    const path = join(this.#log.directory, name);
    const id = idInName(name);
    if (id === null) {
      const { instance, skipsStrayFiles = false } = this.#options;
      // The library ignores a file unless its name ends like a segment's.
      if (skipsStrayFiles && !name.endsWith('.wal')) return;
      throw fail('instance.stray-file', { instance, path, reason: 'is not a file of raft-wal' });
    }
    const { files, mode } = this.#options;
    if (id < this.#log.list.nextId || (await files.stat(path))?.bytes === 0) return;
    // A running program lists a segment before it writes there, maybe since the list was read.
    if (mode === 'peek' && (await this.#hasNewerList())) return;
    this.hazards.push(`${path} is newer than ${metaName}, and a node would delete it`);
  }

  #hasNewerList(): Promise<boolean> {
    const { txid } = this.stable.committed;
    const path = join(this.#log.directory, metaName);
    return withBoltFile(this.#options.files, path, async ({ meta }) => meta.txid !== txid);
  }

  read(from: bigint, to: bigint, options: Required<ReadOptions>): AsyncIterable<EntryBatch> {
    return this.#log.read(from, to, options);
  }

  async keep(range: LogRange): Promise<void> {
    this.#writer.keep(range);
  }

  append(batch: EntryBatch): Promise<void> {
    return this.#writer.append(batch);
  }

  commit(): Promise<void> {
    return this.#writer.commit();
  }

  async close(): Promise<void> {
    try {
      await this.#writer.close();
    } finally {
      await this.stable.close();
    }
  }
}
