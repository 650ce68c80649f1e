/** The state digest and counts of a stream of sections, taken as they pass. */
import { assert } from '../../../core/errors.ts';
import type { LeafHashes } from '../../bulk/leaf-hashes.ts';
import type { RaftMeta } from '../../contracts.ts';
import { batchBytes, type EntryBatch } from '../../entry-batch.ts';
import type { StateCounts, StateDigest, StateSection } from '../state-section.ts';
import {
  isDigested,
  LogDigest,
  metaDigest,
  rootDigest,
  SnapshotDigest,
  type DigestedFile,
  type KnownFile,
  type LogDigestOptions,
} from './digest-tree.ts';

export interface StateDigesterOptions extends LogDigestOptions {
  /** Files of this same snapshot, whose bytes are not fed. */
  readonly knownFile?: KnownFile;
}

export class StateDigester {
  readonly #options: StateDigesterOptions;
  readonly #snapshot: SnapshotDigest;
  #log: LogDigest | null = null;
  #meta: RaftMeta | null = null;
  #lastIndex = 0n;
  #entryBytes = 0;
  #fileBytes = 0;

  constructor(options: StateDigesterOptions = {}) {
    this.#options = options;
    this.#snapshot = new SnapshotDigest(options.knownFile);
  }

  /** Where a checkpoint lets it begin; null for the whole log. */
  get resumesAt(): bigint | null {
    const { resume } = this.#options;
    return resume === undefined ? null : BigInt(resume.nextIndex);
  }

  /** The snapshot files that have been fed completely. */
  get files(): readonly DigestedFile[] {
    return this.#snapshot.files;
  }

  get log(): LogDigest {
    assert(this.#log !== null, 'a range comes before entries');
    return this.#log;
  }

  add(section: StateSection): void {
    switch (section.kind) {
      case 'range':
        this.#log = new LogDigest(section.firstIndex, this.#options);
        this.#lastIndex = section.lastIndex;
        return;
      case 'meta':
        this.#meta = section.meta;
        return;
      case 'entries':
        return this.addEntries(section.batch);
      case 'snapshot':
        return this.#snapshot.begin(section.meta);
      case 'file':
        return this.#snapshot.file(section.file);
      case 'fileBytes':
        this.#fileBytes += section.bytes.length;
        return this.#snapshot.bytes(section.bytes);
      case 'end':
        return;
    }
  }

  /** As {@link add} does; `shared` as in {@link LogDigest.append}. */
  addEntries(batch: EntryBatch, shared?: LeafHashes): void {
    this.#entryBytes += batchBytes(batch);
    this.log.append(batch, shared);
  }

  /** Requires the whole state to have passed. `entryBytes` counts what was fed here. */
  finish(): { digest: StateDigest; counts: StateCounts } {
    const { log } = this;
    assert(this.#meta !== null, 'metadata comes before the end');
    assert(log.nextIndex === this.#lastIndex + 1n, 'the whole log passed');
    const { firstIndex } = log;
    const parts = {
      log: log.root(),
      meta: metaDigest(this.#meta),
      snapshot: this.#snapshot.root(),
    };
    const { files, meta: snapshot } = this.#snapshot;
    const earlier = files.some((file) => !isDigested(file, 1)) && this.#snapshot.root(1);
    const digest = {
      root: rootDigest(parts).toString('hex'),
      ...(earlier && {
        rootOfVersion1: rootDigest({ ...parts, snapshot: earlier }).toString('hex'),
      }),
      parts: {
        log: parts.log.toString('hex'),
        meta: parts.meta.toString('hex'),
        snapshot: parts.snapshot.toString('hex'),
      },
      range: { firstIndex, lastIndex: this.#lastIndex },
      detail: { nodes: log.nodes(), meta: this.#meta, snapshot, files },
    };
    const counts = {
      entries: Number(this.#lastIndex - firstIndex + 1n),
      entryBytes: this.#entryBytes,
      files: files.length,
      fileBytes: this.#fileBytes,
    };
    return { digest, counts };
  }
}
