/**
 * Opens a local instance: either for reading, as braft sees it and without leaving a trace, or for
 * writing.
 */
import { join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import type {
  DurableState,
  FamilyLimits,
  Instance,
  InstanceUris,
  ReadOptions,
  SnapshotStorage,
  StateOnDisk,
} from '../../contracts.ts';
import { termAt } from '../../entry-batch.ts';
import { makeDirectories } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { readTimeFormat } from '../../files/time-format-file.ts';
import {
  manageInstance,
  type ManagedInstanceOptions,
  type StoreEngine,
} from '../../managed-instance.ts';
import { initialMeta } from '../../meta-rules.ts';
import { logMetaName } from './format/segment-name.ts';
import { loadLog, requireWritable, type LoadedLog } from './log/load-log.ts';
import { readIntent, withIntent, type LogIntent } from './log/log-intent.ts';
import { readLog, type ReadableLog } from './log/log-reader.ts';
import { LogWriter } from './log/log-writer.ts';
import { loadMeta, MetaStore, type MetaAddress } from './metadata/meta-store.ts';
import { foreignFile, isDirectory, occupiedPlaces } from './path-state.ts';
import type { LocalPlaces } from './paths.ts';
import { findSnapshots, requireVisible } from './snapshots/snapshot-directory.ts';
import { unlistedWarning } from './snapshots/snapshot-files.ts';
import { noSnapshots, SnapshotStore, unreadableSnapshot } from './snapshots/snapshot-store.ts';
import { rewriteFile, syncFile, syncTree } from './sync-tree.ts';

export interface OpenLocalOptions {
  readonly files: FileLayer;
  readonly uris: InstanceUris;
  readonly places: LocalPlaces;
  readonly family: string;
  readonly limits: FamilyLimits;
  readonly maxSegmentBytes: number;
  readonly checked?: Map<string, unknown> | undefined;
  /** Called once, last. */
  readonly release: () => Promise<void>;
}

export function metaAddress(options: OpenLocalOptions): MetaAddress {
  const { files, places, uris } = options;
  return { files, places, groupId: uris.groupId };
}

/** Changes no byte. Also reads what braft would read with a warning. */
export async function openReadOnly(
  options: OpenLocalOptions & { readonly defersClosed: boolean },
): Promise<Instance> {
  const { files, places, defersClosed } = options;
  const intent = await readIntent(files, places.log);
  const log = withIntent(
    await loadLog(files, places.log, { forWriting: false, defersClosed }),
    intent,
  );
  if (!log.hasLogMeta) await requireSomething(options);
  await checkMetaDirectories(options);
  const meta = await loadMeta(metaAddress(options), null);
  const snapshots = await readOnlySnapshots(options);
  const readable = readableLog({ files, places }, log);
  const engine: StoreEngine = {
    commit: () => Promise.reject(new Error('open read-only')),
    read: (from, to, how) => readLog(readable, { from, to, ...how }),
    snapshots: snapshots.storage,
    close: options.release,
  };
  // A log that was compacted to nothing also counts as used, which an index other than the first
  // shows.
  const isUsed = log.lastIndex >= log.firstIndex || log.firstIndex > 1n || snapshots.isPresent;
  const forgottenVote =
    isUsed && meta.stable === null
      ? ['there is no metadata, so a node would start at term 1 without its vote']
      : [];
  const warnings = [
    ...log.warnings,
    ...meta.warnings,
    ...snapshots.warnings,
    ...snapshots.unlisted,
  ];
  const instance = manage(engine, options, {
    readOnly: true,
    warnings,
    hazards: [...log.hazards, ...snapshots.warnings, ...forgottenVote],
    state: stateOf(log, { meta: meta.meta, snapshot: snapshots.current }),
  });
  return instance;
}

function readableLog(
  { files, places }: Pick<OpenLocalOptions, 'files' | 'places'>,
  log: LoadedLog,
): ReadableLog {
  const settled = () => Promise.resolve();
  return { ...log, files, directory: places.log, generation: 0, settled };
}

function manage(
  engine: StoreEngine,
  options: OpenLocalOptions,
  rest: Pick<ManagedInstanceOptions, 'readOnly' | 'warnings' | 'hazards' | 'state'>,
): Instance {
  const { uris, family, limits, files, places } = options;
  const timeFormat = () => readTimeFormat(files, places.log);
  return manageInstance(engine, { uris, family, limits, timeFormat, ...rest });
}

function stateOf(
  log: Pick<LoadedLog, 'firstIndex' | 'lastIndex'>,
  rest: Pick<DurableState, 'meta' | 'snapshot'>,
): DurableState {
  return { firstIndex: log.firstIndex, lastIndex: log.lastIndex, ...rest };
}

/**
 * Closed segments are judged by their names. Null if the metadata is in a LevelDB, which is locked.
 * @throws `data.corrupt`
 */
export async function stateOnDisk(
  options: Pick<OpenLocalOptions, 'files' | 'places' | 'uris'>,
): Promise<StateOnDisk | null> {
  const { files, places, uris } = options;
  if (places.meta.database !== null) return null;
  // As for writing: the end of the open segment may be reserved, and not written yet.
  const log = await loadLog(files, places.log, { forWriting: true, defersClosed: true });
  const { meta } = await loadMeta({ files, places, groupId: uris.groupId }, null);
  const found = places.snapshot === null ? null : await findSnapshots(files, places.snapshot);
  const lastTerm = (await lastTermOf({ files, places }, log)) ?? 0n;
  return { ...stateOf(log, { meta, snapshot: found?.current?.meta ?? null }), lastTerm };
}

export async function logRange(files: FileLayer, directory: string) {
  const { firstIndex, lastIndex } = await loadLog(files, directory, {
    forWriting: true,
    defersClosed: true,
  });
  return { firstIndex, lastIndex };
}

/** A log directory without log_meta, and with nothing else of braft's, is not an instance. */
async function requireSomething({ files, places, uris }: OpenLocalOptions): Promise<void> {
  const foreign = await foreignFile(files, places);
  if (foreign !== null) {
    const actual = `it has ${foreign}, but none of braft's files`;
    throw fail('instance.unknown-layout', { instance: uris.log, actual });
  }
  if ((await occupiedPlaces(files, places, uris.groupId)) !== null) return;
  throw fail('instance.missing', { instance: uris.log, actual: 'its directories are empty' });
}

async function checkMetaDirectories({ files, places }: OpenLocalOptions): Promise<void> {
  for (const path of [places.meta.directory, places.meta.database]) {
    if (path !== null) await isDirectory(files, path);
  }
}

async function readOnlySnapshots({ files, places }: OpenLocalOptions) {
  if (places.snapshot === null) {
    return { storage: noSnapshots, current: null, warnings: [], unlisted: [], isPresent: false };
  }
  const { current, warnings, fault } = await findSnapshots(files, places.snapshot);
  if (fault !== null) {
    const storage = unreadableSnapshot(fault);
    return { storage, current: null, warnings, unlisted: [], isPresent: true };
  }
  const storage: SnapshotStorage = new SnapshotStore({
    files,
    directory: places.snapshot,
    current,
  });
  const isPresent = current !== null;
  const unlisted = current === null ? [] : await unlistedWarning(files, current);
  return { storage, current: current?.meta ?? null, warnings, unlisted, isPresent };
}

/** The instance must exist. Once all checks have passed, durably repairs what a crash left. */
export async function openForWriting(options: OpenLocalOptions): Promise<Instance> {
  const { files, places } = options;
  await checkMetaDirectories(options);
  const loaded = await loadLog(files, places.log, { forWriting: true, checked: options.checked });
  if (!loaded.hasLogMeta) await requireSomething(options);
  requireWritable(loaded, places.log);
  const snapshots = places.snapshot === null ? null : await findSnapshots(files, places.snapshot);
  if (places.snapshot !== null && snapshots !== null) requireVisible(places.snapshot, snapshots);
  // Read this before the log is repaired, so that a refused instance stays unchanged.
  const intent = await readIntent(files, places.log);
  if (places.meta.database !== null) await makeDirectories(files, places.meta.database);
  const meta = await MetaStore.open(metaAddress(options));
  try {
    await meta.refuseLostVote();
    if (meta.isAbsent) {
      const term = snapshots?.current?.meta.lastIncludedTerm ?? 0n;
      await refuseForgottenVote(options, { log: withIntent(loaded, intent), term });
    }
    const log = await repairedLog(options, { loaded, intent });
    for (const path of [places.meta.directory, places.snapshot]) {
      if (path !== null) await makeDirectories(files, path);
    }
    if (places.meta.directory !== null) await syncTree(files, places.meta.directory);
    await meta.complete();
    const store =
      places.snapshot === null ? null : await SnapshotStore.repaired(files, places.snapshot);
    const engine = new LocalEngine({ log, meta, snapshots: store, release: options.release });
    const parts = { meta: meta.loaded.meta, snapshot: store?.currentMeta ?? null };
    const { warnings } = loaded;
    return manage(engine, options, { readOnly: false, warnings, state: stateOf(log, parts) });
  } catch (error) {
    await meta.close();
    throw error;
  }
}

/**
 * A node saves a term above the first before it uses it. So the metadata was lost, and the vote
 * too.
 * @param state.term the snapshot's term
 */
async function refuseForgottenVote(
  { files, places }: OpenLocalOptions,
  { log, term }: { log: LoadedLog; term: bigint },
): Promise<void> {
  const newest = (await lastTermOf({ files, places }, log)) ?? term;
  if (newest <= initialMeta.term) return;
  const file = places.meta.directory ?? places.meta.database ?? places.log;
  const reason = `it holds no term and vote, and the log or snapshot beside it is of term ${newest}`;
  throw fail('data.corrupt', { file, offset: 0, reason });
}

/** Null in an empty log. */
async function lastTermOf(
  at: Pick<OpenLocalOptions, 'files' | 'places'>,
  log: LoadedLog,
): Promise<bigint | null> {
  const { firstIndex, lastIndex } = log;
  if (lastIndex < firstIndex) return null;
  const how = { maxBytes: 1, passing: false, statesPayloads: false };
  const last = readLog(readableLog(at, log), { from: lastIndex, to: lastIndex, ...how });
  for await (const batch of last) return termAt(batch, 0);
  return null;
}

async function repairedLog(
  options: OpenLocalOptions,
  { loaded, intent }: { loaded: LoadedLog; intent: LogIntent | null },
): Promise<LogWriter> {
  const { files, places, maxSegmentBytes } = options;
  const directory = places.log;
  await syncFile(files, join(directory, logMetaName));
  const log = new LogWriter({ files, directory, maxSegmentBytes }, loaded);
  await log.repair(loaded.repairs);
  const newest = log.segments.at(-1);
  // A caller that checked ahead takes over from a process whose last write has succeeded.
  if (newest?.open && options.checked !== undefined) await syncFile(files, newest.path);
  else if (newest?.open) await rewriteFile(files, newest.path);
  if (intent !== null) await log.complete(intent);
  return log;
}

class LocalEngine implements StoreEngine {
  readonly snapshots: SnapshotStorage;
  readonly #log: LogWriter;
  readonly #meta: MetaStore;
  readonly #store: SnapshotStore | null;
  readonly #release: () => Promise<void>;

  constructor(parts: {
    log: LogWriter;
    meta: MetaStore;
    snapshots: SnapshotStore | null;
    release: () => Promise<void>;
  }) {
    this.#log = parts.log;
    this.#meta = parts.meta;
    this.#store = parts.snapshots;
    this.snapshots = parts.snapshots ?? noSnapshots;
    this.#release = parts.release;
  }

  /** LOG-1's order; each part is durable before the next begins. */
  async commit(plan: Parameters<StoreEngine['commit']>[0]): Promise<void> {
    if (plan.snapshot !== undefined) await this.#store?.publish(plan.snapshot);
    if (plan.resetTo !== undefined) await this.#log.reset(plan.resetTo);
    if (plan.firstKept !== undefined) await this.#log.truncatePrefix(plan.firstKept);
    if (plan.lastKept !== undefined) await this.#log.truncateSuffix(plan.lastKept);
    if (plan.earlyMeta !== undefined) await this.#meta.save(plan.earlyMeta);
    if (plan.append.length > 0) await this.#log.append(plan.append);
    if (plan.meta !== undefined) await this.#meta.save(plan.meta);
  }

  read(from: bigint, to: bigint, options: Required<ReadOptions>) {
    return readLog(this.#log, { from, to, ...options });
  }

  async close(): Promise<void> {
    try {
      await this.#log.close();
    } finally {
      // A file that could not be closed must not prevent the next opening.
      try {
        await this.#meta.close();
      } finally {
        await this.#release();
      }
    }
  }
}
