/**
 * Makes a storage family of an embedded database. One directory is one instance:
 *
 *     <directory>/db/                         the database's own files, and vote-file.ts's
 *     <directory>/snapshots/<id>/tree/        snapshots (snapshot-tree.ts; or process-layout.ts)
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
import { InstanceDirectory, occupiedDirectory } from '../files/instance-directory.ts';
import { readTimeFormat } from '../files/time-format-file.ts';
import { manageInstance } from '../managed-instance.ts';
import { initialMeta } from '../meta-rules.ts';
import { snapshotPathFault } from '../snapshots/snapshot-path.ts';
import { SnapshotTrees } from '../snapshots/snapshot-tree.ts';
import { absolutePath, parseUri } from '../uris/instance-uris.ts';
import { ChunkEngine, durableState, endOfIndexes } from './chunk-engine.ts';
import type { ChunkStore, StoreOpenOptions } from './chunk-store.ts';
import { encodeState, type EngineState, type StagingCheckpoint } from './engine-records.ts';
import { checkpointName, EngineStaging } from './engine-staging.ts';
import {
  formatName,
  formatRecord,
  upgradeOf,
  versionIn,
  writingOf,
  type FormatVersions,
} from './format-versions.ts';
import { withAppends } from './numbered-chunks.ts';
import {
  withLibrarySnapshots,
  type LibrarySnapshots,
  type ProcessLayout,
  type SnapshotsPlace,
} from './process-layout.ts';
import { VoteFile } from './vote-file.ts';

export interface EngineDefinition extends FormatVersions {
  /**
   * Whether the family ships with Quorumshift. Every process has such a family, so its directories
   * need no marker that names it.
   */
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

/**
 * The largest checkpoint that is read. A snapshot of a million files has a record of some 200 MB.
 */
const maxCheckpointBytes = 512 * 1024 * 1024;

const emptyState: EngineState = {
  write: 1,
  range: { first: 1n, last: 0n },
  meta: initialMeta,
  snapshot: null,
};

const openStores = new WeakMap<Instance, ChunkStore>();

export function engineFamily(definition: EngineDefinition): Family {
  const { name, formatVersion, limits, processLayout } = definition;
  return {
    name,
    schemes: [name],
    formatVersion: definition.numberedVersion ?? formatVersion,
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
    ...(processLayout && {
      logRange: (uris, context) => new EnginePlace(definition, uris, context).logRange(),
      inProcess: {
        format: formatName(definition, processLayout.version),
        flush: async (instance) => openStores.get(instance)?.flush?.(),
        convert: (uris, context) =>
          new EnginePlace(definition, uris, context).convert(processLayout),
      },
    }),
  };
}

function directoryOf(uris: InstanceUris): string {
  if (uris.meta !== uris.log || uris.snapshot !== uris.log) {
    const reason = 'log, metadata and snapshot share one directory, so use one URI';
    throw fail('uri.invalid', { uri: `${uris.log}, ${uris.meta}, ${uris.snapshot}`, reason });
  }
  return absolutePath(parseUri(uris.log).parameter);
}

/**
 * Wraps a store so that it is closed only once. An import closes its store before it publishes, and
 * again with everything else that it holds.
 */
function closingOnce(store: ChunkStore): ChunkStore {
  let closed: Promise<void> | undefined;
  return {
    keepsPacked: store.keepsPacked,
    records: () => store.records(),
    write: (write) => store.write(write),
    chunkAt: (index) => store.chunkAt(index),
    chunks: (range) => store.chunks(range),
    lastChunk: async () => (await store.lastChunk?.()) ?? null,
    flush: async () => store.flush?.(),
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
  readonly #snapshots: SnapshotsPlace;
  /** The format's version. It is that of a new database, until an existing one has been read. */
  #version: string;

  constructor(definition: EngineDefinition, uris: InstanceUris, context: OpenContext) {
    this.#definition = definition;
    this.#uris = uris;
    this.#files = context.files;
    this.#directory = directoryOf(uris);
    this.#database = join(this.#directory, 'db');
    const named = { instance: uris.log, family: definition.name };
    this.#held = new InstanceDirectory({ files: context.files, path: this.#directory, ...named });
    this.#snapshots = { files: context.files, directory: join(this.#directory, 'snapshots') };
    this.#trees = new SnapshotTrees({ ...this.#snapshots, instance: uris.log });
    this.#version = definition.numberedVersion ?? definition.formatVersion;
  }

  /** Reads the first and the last index of the log. It takes no lock. */
  async logRange() {
    try {
      const { range } = await this.#state(await this.#openDatabase('read-only'));
      return { firstIndex: range.first, lastIndex: range.last };
    } finally {
      await this.#held.letGo();
    }
  }

  /** Converts the instance by the steps of process-layout.ts. */
  async convert(layout: ProcessLayout): Promise<void> {
    await this.#held.lettingGoOnFailure(async () => {
      const { store, state } = await this.#load('read-write');
      if (this.#version !== layout.version) {
        if (state.snapshot !== null) await layout.describe(this.#snapshots, state.snapshot);
        this.#version = layout.version;
        const remove = { from: state.range.last + 1n, to: endOfIndexes };
        await store.write({ remove, chunks: [], records: this.#recordsOf(state), durable: true });
      }
      await this.#moveSnapshot(layout, { store, state });
    });
    await this.#held.letGo();
  }

  async #moveSnapshot(
    layout: ProcessLayout,
    { store, state }: { store: ChunkStore; state: EngineState },
  ) {
    if (state.snapshot === null) return;
    await layout.move(this.#snapshots, state.snapshot);
    await store.write({
      chunks: [],
      records: encodeState({ ...state, snapshot: null }),
      durable: true,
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
        ...writingOf(this.#definition, this.#version),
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
    const { store, state, votes } = await this.#load(mode);
    const layout = this.#definition.processLayout;
    if (layout?.version !== this.#version) return this.#manage(store, { state, votes });
    const readOnly = votes === null;
    if (!readOnly) await this.#moveSnapshot(layout, { store, state });
    const snapshots = await layout.open(this.#snapshots, { readOnly, moving: state.snapshot });
    return this.#manage(store, { state: { ...state, snapshot: null }, votes, snapshots });
  }

  /**
   * Opens the database, and reads its state. For writing, it also repairs what a crash has left.
   */
  async #load(mode: 'read-only' | 'read-write') {
    await this.#held.holdPresent(mode);
    // The vote file comes first, because a running writer may raise it beyond what a reader opened.
    const votes = new VoteFile(this.#files, this.#database);
    await votes.load();
    const store = await this.#openDatabase(mode, (view) => this.#checkedState(view, votes));
    const { found, state } = await this.#checkedState(store, votes);
    if (mode === 'read-only') return { store, state, votes: null };
    await removeTree(this.#files, join(this.#directory, checkpointName));
    const hasTrees = this.#version !== this.#definition.processLayout?.version;
    if (hasTrees) await this.#trees.recover(state.snapshot);
    if (state.write !== found.write) {
      const records = new Map([
        ...encodeState(state),
        ...upgradeOf(this.#definition, this.#version),
      ]);
      await store.write({ chunks: [], records, durable: true });
    }
    await votes.save(state);
    return { store, state, votes };
  }

  /** Reads the database's state, and compares it with the vote file. It changes nothing. */
  async #checkedState(store: ChunkStore, votes: VoteFile) {
    const found = await this.#state(store);
    return { found, state: { ...found, ...votes.newest(found) } };
  }

  async #openDatabase(
    mode: 'read-only' | 'read-write',
    check?: StoreOpenOptions['check'],
  ): Promise<ChunkStore> {
    if ((await this.#files.stat(this.#database)) !== null)
      return this.#openStore({ mode, bulk: false, ...(check && { check }) });
    throw fail('instance.missing', {
      instance: this.#uris.log,
      actual: 'the directory holds no database',
    });
  }

  async #state(store: ChunkStore) {
    const { decodeState } = await import('./decode-records.ts');
    const recorded = decodeState(this.#database, await this.#records(store));
    const { isNumbered } = writingOf(this.#definition, this.#version);
    return isNumbered ? withAppends(recorded, { store, file: this.#database }) : recorded;
  }

  /** Builds the instance on an open store. @param options.votes null for read-only access */
  #manage(
    store: ChunkStore,
    options: { state: EngineState; votes: VoteFile | null; snapshots?: LibrarySnapshots },
  ): Instance {
    const { state, votes, snapshots } = options;
    const { name, limits } = this.#definition;
    const engine = new ChunkEngine({
      store,
      trees: this.#trees,
      votes,
      state,
      ...writingOf(this.#definition, this.#version),
      instance: this.#uris.log,
      file: this.#database,
      close: () => this.#held.letGo(),
    });
    const instance = manageInstance(snapshots ? withLibrarySnapshots(engine, snapshots) : engine, {
      uris: this.#uris,
      family: name,
      limits,
      readOnly: votes === null,
      timeFormat: () => readTimeFormat(this.#files, this.#directory),
      state: { ...durableState(state), ...(snapshots && { snapshot: snapshots.currentMeta }) },
    });
    openStores.set(instance, store);
    return instance;
  }

  /** Creates a new database in place of whatever an interrupted beginning left. */
  async #openEmpty(options: { bulk: boolean }): Promise<ChunkStore> {
    await removeTree(this.#files, this.#database);
    const { name, isBuiltIn = false } = this.#definition;
    await markFamily(this.#files, { directory: this.#directory, scheme: isBuiltIn ? null : name });
    await makeDirectories(this.#files, this.#database);
    const store = await this.#openStore({ mode: 'create', ...options });
    await store.write({ chunks: [], records: this.#formatRecord, durable: false });
    return store;
  }

  /** Opens the database at its last checkpoint, and removes the entries written after it. */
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
    await this.#records(store);
    const records = upgradeOf(this.#definition, this.#version);
    const remove = { from: state.range.last + 1n, to: endOfIndexes };
    await store.write({ remove, chunks: [], records, durable: true });
    return { store, state };
  }

  async #openStore(options: Omit<StoreOpenOptions, 'path'>): Promise<ChunkStore> {
    const store = closingOnce(
      await this.#definition.openStore({ path: this.#database, ...options }),
    );
    this.#held.add(() => store.close());
    return store;
  }

  /** Reads the store's records, and notes their version. */
  async #records(store: ChunkStore): Promise<ReadonlyMap<string, Buffer>> {
    const records = await store.records();
    this.#version = versionIn(this.#definition, {
      records,
      file: this.#database,
      instance: this.#uris.log,
    });
    return records;
  }

  #recordsOf(state: EngineState): ReadonlyMap<string, Buffer | null> {
    return new Map([...this.#formatRecord, ...encodeState(state)]);
  }

  get #formatRecord(): ReadonlyMap<string, Buffer> {
    return formatRecord(this.#definition, this.#version);
  }
}
