/**
 * Imports into a database family. Entries go to the database as they arrive. The draft of range,
 * metadata and snapshot stays in memory. A checkpoint makes the entries durable, then writes the
 * draft and the progress to a file of its own, from which a resumed import continues. The marker
 * file only says that this is a staging directory, and how far the import is.
 */
import { join } from 'node:path';

import { assert, fail } from '../../core/errors.ts';
import { WorkBehind } from '../bulk/background-work.ts';
import type {
  FamilyLimits,
  InstanceUris,
  RaftMeta,
  SnapshotMeta,
  SnapshotWriter,
  StagingInstance,
  StagingProgress,
} from '../contracts.ts';
import { lastIndexOf, splitBatch, type EntryBatch } from '../entry-batch.ts';
import { isErrno, writeDurably } from '../files/durable-files.ts';
import type { FileLayer } from '../files/file-layer.ts';
import { removeStagingMarker, writeStagingMarker } from '../files/staging-marker.ts';
import { writeTimeFormat } from '../files/time-format-file.ts';
import { checkLimits } from '../mutation-plan.ts';
import { hasListing } from '../snapshots/snapshot-listing.ts';
import { preparedRecord, type SnapshotTrees } from '../snapshots/snapshot-tree.ts';
import type { TimeFormat } from '../time-format.ts';
import { chunkOf, cutChunks } from './chunk-cutting.ts';
import type { ChunkStore, NewChunk } from './chunk-store.ts';
import { encodeCheckpoint, encodeState, type EngineState } from './engine-records.ts';
import { VoteFile } from './vote-file.ts';

/** The last checkpoint, in the instance's directory. It means nothing without the marker. */
export const checkpointName = 'quorumshift-checkpoint.json';

/** Bytes of one write to the engine, except for a single larger entry. */
const writeBytes = 1024 * 1024;

/**
 * The writes in progress while the next batch is built. With only one, each side would wait for the
 * other.
 */
const maxWrites = 2;

export interface EngineStagingOptions {
  readonly uris: InstanceUris;
  readonly family: string;
  readonly limits: FamilyLimits;
  readonly files: FileLayer;
  /** The instance's directory, and the database's inside it. */
  readonly directory: string;
  readonly database: string;
  readonly store: ChunkStore;
  readonly trees: SnapshotTrees;
  readonly progress: StagingProgress | null;
  readonly state: EngineState;
  /** What the database must hold before pieces of large entries. */
  readonly piecesFormat: ReadonlyMap<string, Buffer>;
  /** What it must hold with a snapshot that has unlisted or absent files. */
  readonly listingFormat?: ReadonlyMap<string, Buffer>;
  /** Closes the store, then releases the lock. */
  readonly release: () => Promise<void>;
}

export class EngineStaging implements StagingInstance {
  readonly uris: InstanceUris;
  readonly progress: StagingProgress | null;
  readonly #options: EngineStagingOptions;
  #draft: EngineState;
  /** Trees that the draft no longer names; the last checkpoint may still. */
  #superseded: number[] = [];
  readonly #writes = new WorkBehind();
  #hasPieces = false;
  #closed = false;
  /** The error of a failed write. After it, this handle makes nothing durable. */
  #poison: Error | null = null;

  constructor(options: EngineStagingOptions) {
    this.#options = options;
    this.uris = options.uris;
    this.progress = options.progress;
    this.#draft = options.state;
  }

  async setTimeFormat(format: TimeFormat): Promise<void> {
    this.#requireOpen('import into');
    await writeTimeFormat(this.#options.files, this.#options.directory, format);
  }

  async begin(firstIndex: bigint): Promise<void> {
    this.#requireOpen('import into');
    this.#draft = { ...this.#draft, range: { first: firstIndex, last: firstIndex - 1n } };
  }

  async append(batch: EntryBatch): Promise<void> {
    this.#requireOpen('import into');
    const { range } = this.#draft;
    const after = batch.firstIndex - 1n;
    if (after !== range.last) {
      throw fail('log.gap', { instance: this.uris.log, last: range.last, after });
    }
    checkLimits(this.#options, batch);
    // Passing a large batch on in parts keeps the engine's copies small.
    for (const part of splitBatch(batch, writeBytes)) {
      const keepsPacked = this.#options.store.keepsPacked && part.packed !== undefined;
      const chunks = keepsPacked ? [chunkOf(part)] : cutChunks(part);
      const isLarge = chunks.some(({ piece }) => piece > 0);
      for (const written of isLarge ? chunks.map((piece) => [piece]) : [chunks]) {
        await this.#orPoison(() => this.#write(written));
      }
      this.#draft = { ...this.#draft, range: { ...range, last: lastIndexOf(part) } };
    }
  }

  async #write(chunks: readonly NewChunk[]): Promise<void> {
    const { store, piecesFormat } = this.#options;
    await this.#writes.atMost(maxWrites - 1);
    const isFirstPiece = !this.#hasPieces && chunks.some(({ piece }) => piece > 0);
    // Only once, because records among the chunks slow an import down.
    const records = isFirstPiece ? piecesFormat : new Map<string, Buffer>();
    this.#hasPieces ||= isFirstPiece;
    this.#writes.add(store.write({ chunks, records, durable: false }));
  }

  async setMeta(meta: RaftMeta): Promise<void> {
    this.#requireOpen('import into');
    this.#draft = { ...this.#draft, meta };
  }

  async snapshot(meta: SnapshotMeta): Promise<SnapshotWriter> {
    this.#requireOpen('import into');
    const writer = await this.#options.trees.begin(meta);
    return {
      keepsListing: true,
      file: (...given) => this.#orPoison(() => writer.file(...given)),
      prepare: async () => {
        const prepared = await this.#orPoison(() => writer.prepare());
        if (this.#draft.snapshot !== null) this.#superseded.push(this.#draft.snapshot.id);
        this.#draft = { ...this.#draft, snapshot: preparedRecord(prepared) };
        return prepared;
      },
      abort: () => writer.abort(),
    };
  }

  async checkpoint(progress: StagingProgress): Promise<void> {
    this.#requireOpen('checkpoint');
    await this.#orPoison(() => this.#checkpoint(progress));
  }

  async #checkpoint(progress: StagingProgress): Promise<void> {
    const { range } = this.#draft;
    assert(
      progress.firstIndex === range.first && progress.lastIndex === range.last,
      'a checkpoint names exactly the entries given so far',
    );
    await this.#writeDurably(new Map());
    const { files, directory, family, trees } = this.#options;
    const checkpoint = encodeCheckpoint({ ...this.#draft, progress });
    await writeDurably(files, join(directory, checkpointName), checkpoint);
    await writeStagingMarker(files, directory, { family, progress });
    for (const id of this.#superseded.splice(0)) await trees.retire(id);
  }

  async publish(): Promise<void> {
    this.#requireOpen('publish');
    await this.#orPoison(() => this.#publish());
  }

  async #publish(): Promise<void> {
    const { files, directory, database, store, release, trees, listingFormat } = this.#options;
    const format = hasListing(this.#draft.snapshot?.files ?? []) ? listingFormat : undefined;
    await this.#writeDurably(new Map([...encodeState(this.#draft), ...(format ?? [])]));
    await new VoteFile(files, database).save(this.#draft);
    await store.close();
    await removeStagingMarker(files, directory);
    await files.removeFile(join(directory, checkpointName)).catch(ignoreAbsent);
    for (const id of this.#superseded.splice(0)) await trees.retire(id);
    this.#closed = true;
    await release();
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#writes.ended();
    await this.#options.release();
  }

  /**
   * After a failure nothing more is accepted (LOG-8): {@link close}, then stage the directory
   * again.
   */
  async #orPoison<Result>(work: () => Promise<Result>): Promise<Result> {
    try {
      return await work();
    } catch (error) {
      this.#poison ??= error instanceof Error ? error : new Error(String(error));
      throw error;
    }
  }

  async #writeDurably(records: ReadonlyMap<string, Uint8Array | null>): Promise<void> {
    const { store, files, database } = this.#options;
    await this.#writes.atMost(0);
    await store.write({ chunks: [], records, durable: true });
    await files.syncDirectory(database);
  }

  #requireOpen(action: string): void {
    const instance = this.uris.log;
    if (this.#closed) throw fail('instance.closed', { action, instance });
    const cause = this.#poison;
    if (cause === null) return;
    throw fail('instance.poisoned', { instance, cause: cause.message }, { cause });
  }
}

function ignoreAbsent(error: unknown): void {
  if (!isErrno(error, 'ENOENT')) throw error;
}
