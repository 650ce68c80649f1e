/**
 * Makes a storage family of an embedded database. One directory is one instance:
 *
 *     <directory>/db/                         the database's own files, and vote-file.ts's
 *     <directory>/snapshots/<id>/tree/        snapshots (snapshot-tree.ts)
 *     <directory>/quorumshift-family-<name>   for a module's family (family-marker.ts)
 *     <directory>/quorumshift-staging.json    while an import has not ended (staging-marker.ts)
 *     <directory>/quorumshift-checkpoint.json its last checkpoint (engine-staging.ts)
 *
 * An instance is created as an import of nothing: under the marker, which is removed last. So a
 * crash at any point leaves nothing, a staging directory, or a whole instance.
 */
import { join } from 'node:path';

import { fail } from '../../core/errors.ts';
import type {
  Family,
  FamilyLimits,
  Instance,
  InstanceUris,
  OpenContext,
  OpenMode,
  StagingInstance,
} from '../contracts.ts';
import { makeDirectories, readWhole, removeTree } from '../files/durable-files.ts';
import { markFamily } from '../files/family-marker.ts';
import type { FileLayer } from '../files/file-layer.ts';
import { refuseNewerFormat } from '../files/format-name.ts';
import { InstanceDirectory, occupiedDirectory } from '../files/instance-directory.ts';
import { manageInstance } from '../managed-instance.ts';
import { initialMeta } from '../meta-rules.ts';
import { snapshotPathFault } from '../snapshots/snapshot-path.ts';
import { SnapshotTrees } from '../snapshots/snapshot-tree.ts';
import { absolutePath, parseUri } from '../uris/instance-uris.ts';
import { ChunkEngine, durableState, endOfIndexes } from './chunk-engine.ts';
import type { ChunkStore, StoreOpenOptions } from './chunk-store.ts';
import { encodeState, type EngineState, type StagingCheckpoint } from './engine-records.ts';
import { checkpointName, EngineStaging } from './engine-staging.ts';
import { VoteFile } from './vote-file.ts';

export interface EngineDefinition {
  /** Name and URI scheme. */
  readonly name: string;
  readonly formatVersion: string;
  /**
   * Formats that can also be opened. The first opening for writing upgrades them to the current
   * one.
   */
  readonly earlierVersions?: readonly string[];
  /**
   * The version of a database that has had a large entry, in pieces (large-entries.ts). Defaults to
   * the normal version.
   */
  readonly piecesVersion?: string;
  /**
   * The version of a database whose snapshot has had unlisted or absent files. It is the highest
   * version. Defaults to the version for pieces, which suits a family whose readers have always
   * known such snapshots.
   */
  readonly listingVersion?: string;
  /** Every process has such a family, so its directories need no marker that names it. */
  readonly isBuiltIn?: boolean;
  readonly limits: FamilyLimits;
  openStore(options: StoreOpenOptions): Promise<ChunkStore>;
}

/** The limits of a family whose database adds none of its own. */
export const engineLimits: FamilyLimits = {
  minIndex: 0n,
  // The index after the last one is an i64 too.
  maxIndex: 2n ** 63n - 2n,
  maxPayloadBytes: 2 ** 30,
  noOpPayload: true,
  votedFor: () => null,
  path: snapshotPathFault,
};

/** A snapshot of a million files has a record of some 200 MB. */
const maxCheckpointBytes = 512 * 1024 * 1024;

const emptyState: EngineState = {
  write: 1,
  range: { first: 1n, last: 0n },
  meta: initialMeta,
  snapshot: null,
};

export function engineFamily(definition: EngineDefinition): Family {
  const { name, formatVersion, limits } = definition;
  return {
    name,
    schemes: [name],
    formatVersion,
    limits: { ...limits, keepsListing: true },
    ownNames: ['db', 'snapshots'],
    expand: (uri) => ({ log: uri, meta: uri, snapshot: uri }),
    places: (uris) => [{ role: 'all', path: directoryOf(uris), shared: false }],
    relocate: (uris, move) => {
      const uri = `${name}://${move(directoryOf(uris))}`;
      return { ...uris, log: uri, meta: uri, snapshot: uri };
    },
    open: (uris, mode, context) => new EnginePlace(definition, uris, context).open(mode),
    stage: (uris, context) => new EnginePlace(definition, uris, context).stage(),
    occupied: (uris, { files }) => occupiedDirectory(files, directoryOf(uris)),
  };
}

function directoryOf(uris: InstanceUris): string {
  if (uris.meta !== uris.log || uris.snapshot !== uris.log) {
    const reason = 'log, metadata and snapshot share one directory, so use one URI';
    throw fail('uri.invalid', { uri: `${uris.log}, ${uris.meta}, ${uris.snapshot}`, reason });
  }
  return absolutePath(parseUri(uris.log).parameter);
}

/** An import closes its store before it publishes, and again with everything else that it holds. */
function closingOnce(store: ChunkStore): ChunkStore {
  let closed: Promise<void> | undefined;
  return {
    keepsPacked: store.keepsPacked,
    records: () => store.records(),
    write: (write) => store.write(write),
    chunkAt: (index) => store.chunkAt(index),
    chunks: (range) => store.chunks(range),
    // Only the first caller gets a failure.
    close: () => closed?.catch(() => {}) ?? (closed = store.close()),
  };
}

/** One opening of one directory. If anything fails, its parts are closed in reverse order. */
class EnginePlace {
  readonly #definition: EngineDefinition;
  readonly #uris: InstanceUris;
  readonly #files: FileLayer;
  readonly #directory: string;
  readonly #database: string;
  readonly #trees: SnapshotTrees;
  readonly #held: InstanceDirectory;

  constructor(definition: EngineDefinition, uris: InstanceUris, context: OpenContext) {
    this.#definition = definition;
    this.#uris = uris;
    this.#files = context.files;
    this.#directory = directoryOf(uris);
    this.#database = join(this.#directory, 'db');
    const named = { instance: uris.log, family: definition.name };
    this.#held = new InstanceDirectory({ files: context.files, path: this.#directory, ...named });
    this.#trees = new SnapshotTrees({
      files: context.files,
      directory: join(this.#directory, 'snapshots'),
      instance: uris.log,
    });
  }

  open(mode: OpenMode): Promise<Instance> {
    return this.#held.lettingGoOnFailure(async () =>
      mode === 'create' ? this.#create() : this.#openPresent(mode),
    );
  }

  stage(): Promise<StagingInstance> {
    return this.#held.lettingGoOnFailure(async () => {
      const progress = await this.#held.holdEmptyOrStaging('import into');
      const checkpoint = progress ? await this.#resume() : null;
      const store = checkpoint?.store ?? (await this.#openEmpty({ bulk: true }));
      await this.#trees.recover(checkpoint?.state.snapshot ?? null);
      return new EngineStaging({
        uris: this.#uris,
        family: this.#definition.name,
        limits: this.#definition.limits,
        files: this.#files,
        directory: this.#directory,
        database: this.#database,
        store,
        trees: this.#trees,
        progress: checkpoint?.state.progress ?? null,
        state: { ...emptyState, ...checkpoint?.state },
        piecesFormat: this.#piecesFormat,
        listingFormat: this.#listingFormat,
        release: () => this.#held.letGo(),
      });
    });
  }

  async #create(): Promise<Instance> {
    await this.#held.holdEmpty();
    const store = await this.#openEmpty({ bulk: false });
    await store.write({ chunks: [], records: this.#recordsOf(emptyState), durable: true });
    await this.#files.syncDirectory(this.#database);
    const votes = new VoteFile(this.#files, this.#database);
    await votes.save(emptyState);
    await this.#trees.recover(null);
    await this.#held.publish();
    return this.#manage(store, { state: emptyState, votes });
  }

  async #openPresent(mode: 'read-only' | 'read-write'): Promise<Instance> {
    const instance = this.#uris.log;
    await this.#held.holdPresent(mode);
    if ((await this.#files.stat(this.#database)) === null) {
      throw fail('instance.missing', { instance, actual: 'the directory holds no database' });
    }
    const store = await this.#openStore({ mode, bulk: false });
    const { decodeState } = await import('./decode-records.ts');
    const records = await this.#records(store);
    const found = decodeState(this.#database, records);
    const votes = new VoteFile(this.#files, this.#database);
    await votes.load();
    const state = { ...found, ...votes.newest(found) };
    if (mode === 'read-only') return this.#manage(store, { state, votes: null });
    await removeTree(this.#files, join(this.#directory, checkpointName));
    await this.#trees.recover(state.snapshot);
    if (state.write !== found.write) {
      const present = new Map([...encodeState(state), ...this.#formatAfter(records)]);
      await store.write({ chunks: [], records: present, durable: true });
    }
    await votes.save(state);
    return this.#manage(store, { state, votes });
  }

  /** @param options.votes null for read-only access */
  #manage(
    store: ChunkStore,
    { state, votes }: { state: EngineState; votes: VoteFile | null },
  ): Instance {
    const { name, limits } = this.#definition;
    const engine = new ChunkEngine({
      store,
      trees: this.#trees,
      votes,
      state,
      piecesFormat: this.#piecesFormat,
      listingFormat: this.#listingFormat,
      instance: this.#uris.log,
      file: this.#database,
      close: () => this.#held.letGo(),
    });
    return manageInstance(engine, {
      uris: this.#uris,
      family: name,
      limits,
      readOnly: votes === null,
      state: durableState(state),
    });
  }

  /** A new database in place of whatever an interrupted beginning left. */
  async #openEmpty(options: { bulk: boolean }): Promise<ChunkStore> {
    await removeTree(this.#files, this.#database);
    const { name, isBuiltIn = false } = this.#definition;
    await markFamily(this.#files, { directory: this.#directory, scheme: isBuiltIn ? null : name });
    await makeDirectories(this.#files, this.#database);
    const store = await this.#openStore({ mode: 'create', ...options });
    await store.write({ chunks: [], records: this.#formatRecord, durable: false });
    return store;
  }

  /** The database at its last checkpoint; entries written after it are removed. */
  async #resume(): Promise<{ store: ChunkStore; state: StagingCheckpoint }> {
    const path = join(this.#directory, checkpointName);
    const bytes = await readWhole(this.#files, path, maxCheckpointBytes);
    if (bytes === null) {
      const reason = 'the checkpoint that its marker names is missing';
      throw fail('data.corrupt', { file: path, offset: 0, reason });
    }
    const { decodeCheckpoint } = await import('./decode-records.ts');
    const state = decodeCheckpoint(path, bytes);
    const store = await this.#openStore({ mode: 'read-write', bulk: true });
    const records = this.#formatAfter(await this.#records(store));
    const remove = { from: state.range.last + 1n, to: endOfIndexes };
    await store.write({ remove, chunks: [], records, durable: true });
    return { store, state };
  }

  async #openStore(options: Pick<StoreOpenOptions, 'mode' | 'bulk'>): Promise<ChunkStore> {
    const store = closingOnce(
      await this.#definition.openStore({ path: this.#database, ...options }),
    );
    this.#held.add(() => store.close());
    return store;
  }

  async #records(store: ChunkStore): Promise<ReadonlyMap<string, Buffer>> {
    const records = await store.records();
    const format = this.#formatOf(records);
    const { earlierVersions = [] } = this.#definition;
    const piecesVersion = this.#piecesVersion;
    const { listingVersion = piecesVersion } = this.#definition;
    refuseNewerFormat(this.#database, { format }, this.#formatNamed(listingVersion));
    const known = [
      ...earlierVersions,
      this.#definition.formatVersion,
      piecesVersion,
      listingVersion,
    ];
    if (!known.some((version) => format === this.#formatNamed(version))) {
      const [, other] = /^quorumshift-([a-z][a-z0-9+.-]*)\/\w+$/.exec(format) ?? [];
      if (other !== undefined && other !== this.#definition.name) {
        const actual = `${other}://${this.#directory}`;
        throw fail('instance.misnamed', { instance: this.#uris.log, actual });
      }
      const reason = `its format is ${format} instead of ${this.#format}`;
      throw fail('data.corrupt', { file: this.#database, offset: 0, reason });
    }
    return records;
  }

  #recordsOf(state: EngineState): ReadonlyMap<string, Buffer | null> {
    return new Map([...this.#formatRecord, ...encodeState(state)]);
  }

  #formatOf(records: ReadonlyMap<string, Buffer>): string {
    return records.get('format')?.toString('utf8') ?? 'none';
  }

  get #formatRecord(): ReadonlyMap<string, Buffer> {
    return new Map([['format', Buffer.from(this.#format)]]);
  }

  get #piecesFormat(): ReadonlyMap<string, Buffer> {
    return new Map([['format', Buffer.from(this.#formatNamed(this.#piecesVersion))]]);
  }

  get #piecesVersion(): string {
    return this.#definition.piecesVersion ?? this.#definition.formatVersion;
  }

  get #listingFormat(): ReadonlyMap<string, Buffer> {
    const { listingVersion } = this.#definition;
    if (listingVersion === undefined) return this.#piecesFormat;
    return new Map([['format', Buffer.from(this.#formatNamed(listingVersion))]]);
  }

  /** The records that replace an earlier version's format; empty if the format is current. */
  #formatAfter(records: ReadonlyMap<string, Buffer>): ReadonlyMap<string, Buffer> {
    const { earlierVersions = [] } = this.#definition;
    const format = this.#formatOf(records);
    const isEarlier = earlierVersions.some((version) => format === this.#formatNamed(version));
    return isEarlier ? this.#formatRecord : new Map();
  }

  get #format(): string {
    return this.#formatNamed(this.#definition.formatVersion);
  }

  #formatNamed(version: string): string {
    return `quorumshift-${this.#definition.name}/${version}`;
  }
}
