/**
 * The `local` family: braft's on-disk format, as braft (baidu/braft, master of October 2024) writes
 * and reads it. Quorumshift's own files are stored beside braft's, under names that braft ignores.
 */
import { join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import { votedForProblem } from '../../braft-payloads/peer-id.ts';
import { storedPeers } from '../../braft-payloads/stored-peers.ts';
import type {
  Family,
  FamilyLimits,
  Instance,
  InstanceUris,
  OpenContext,
  OpenMode,
  OtherFiles,
  StagingInstance,
  StoredServer,
} from '../../contracts.ts';
import { makeDirectories } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { lockInstance } from '../../files/instance-lock.ts';
import {
  readStagingMarker,
  refuseStaging,
  writeStagingMarker,
} from '../../files/staging-marker.ts';
import { straysIn } from '../../side-files.ts';
import {
  logRange,
  openForWriting,
  openReadOnly,
  stateOnDisk,
  type OpenLocalOptions,
} from './engine.ts';
import { encodeLogMeta } from './format/messages.ts';
import { writeProtobufFile } from './format/protobuf-file.ts';
import { logMetaName, parseLogName } from './format/segment-name.ts';
import { checkSegmentsAhead } from './log/load-log.ts';
import { defaultMaxSegmentBytes } from './log/segment-run.ts';
import { MergedMeta, readMergedMeta } from './metadata/merged-meta.ts';
import { braftName, clearPlaces, isDirectory, occupiedPlaces } from './path-state.ts';
import {
  expandLocal,
  instancePlaces,
  localPlaces,
  localScheme,
  mergedScheme,
  mixedScheme,
  relocateLocal,
  type LocalPlaces,
} from './paths.ts';
import { localPathProblem, snapshotIndex } from './snapshots/snapshot-directory.ts';
import { surveySnapshot } from './snapshots/snapshot-survey.ts';
import { hasPublishedMeta, LocalStaging } from './staging.ts';

const familyName = 'local';

export const localLimits: FamilyLimits = {
  minIndex: 1n,
  // The empty log after the last entry still needs an int64 index.
  maxIndex: 2n ** 63n - 2n,
  // A length is 32-bit; one Buffer holds an entry, and batches have 32-bit offsets.
  maxPayloadBytes: 2 ** 30,
  noOpPayload: false,
  keepsListing: true,
  votedFor: votedForProblem,
  path: localPathProblem,
};

/**
 * Creates the family of braft's own files.
 * @param options.maxSegmentBytes braft's `raft_max_segment_size`
 */
export function createLocalFamily(options: { readonly maxSegmentBytes: number }): Family {
  return {
    name: familyName,
    schemes: [localScheme, mergedScheme, mixedScheme],
    formatVersion: 'braft-1',
    limits: localLimits,
    expand: expandLocal,
    places: instancePlaces,
    otherFiles: (uris, { files }) => otherFiles(files, uris),
    relocate: relocateLocal,
    open: (uris, mode, context) => openLocal(uris, { ...options, mode, context }),
    stage: (uris, context) => stageLocal(uris, { ...options, context }),
    occupied: (uris, { files }) => occupiedPlaces(files, localPlaces(uris), uris.groupId),
    clear: (uris, context) => clearUnused(uris, context),
    targetProblem: (uris) => mixedProblem(localPlaces(uris)),
    newerSnapshot,
    surveySnapshot: (uris, { files }) => surveySnapshot(files, localPlaces(uris).snapshot),
    stateOnDisk: (uris, { files }) => stateOnDisk({ files, uris, places: localPlaces(uris) }),
    logRange: (uris, { files }) => logRange(files, localPlaces(uris).log),
    checkAhead: (uris, { files, checked }) =>
      checkSegmentsAhead(files, localPlaces(uris).log, checked),
    storedServers: (uris, context) => storedServers(uris, { ...options, context }),
    withdraw: withdrawMeta,
    hasWrittenShared: (uris, { files }) =>
      hasPublishedMeta({ files, places: localPlaces(uris), groupId: uris.groupId }),
  };
}

/** braft's format with braft's default size of segments. */
export const localFamily: Family = createLocalFamily({ maxSegmentBytes: defaultMaxSegmentBytes });

interface OpenHow {
  readonly maxSegmentBytes: number;
  readonly context: OpenContext;
}

async function openLocal(uris: InstanceUris, how: OpenHow & { mode: OpenMode }): Promise<Instance> {
  const { files } = how.context;
  const places = localPlaces(uris);
  const readOnly = how.mode === 'read-only';
  if (!readOnly) refuseMixed(uris, places);
  if (how.mode === 'create') await prepareDirectories(files, { uris, places, action: 'create' });
  await requireLogDirectory(files, uris, places);
  return holding({ uris, places, how, shared: readOnly, action: 'open' }, async (options) => {
    await refuseStaging(files, { instance: uris.log, directory: places.log });
    if (how.mode === 'create') await createEmpty(options);
    const defersClosed = how.context.readsAll === true;
    return readOnly ? openReadOnly({ ...options, defersClosed }) : openForWriting(options);
  });
}

/** Opens the files without their lock, as beside a running braft, which takes none. */
async function storedServers(uris: InstanceUris, how: OpenHow): Promise<StoredServer[]> {
  const { maxSegmentBytes, context } = how;
  const instance = await openReadOnly({
    family: familyName,
    limits: localLimits,
    maxSegmentBytes,
    files: context.files,
    uris,
    places: localPlaces(uris),
    release: async () => {},
    defersClosed: true,
  });
  try {
    return await storedPeers(instance);
  } finally {
    await instance.close();
  }
}

async function newerSnapshot(
  uris: InstanceUris,
  index: bigint,
  { files }: OpenContext,
): Promise<string | null> {
  const { snapshot: directory } = localPlaces(uris);
  if (directory === null || !(await isDirectory(files, directory))) return null;
  const isNewer = (name: string) => (snapshotIndex(name) ?? 0n) > index;
  const name = (await files.list(directory)).find(isNewer);
  return name === undefined ? null : join(directory, name);
}

/** Removes the group's key from a shared LevelDB. The other groups' keys stay. */
async function withdrawMeta(uris: InstanceUris, { files }: OpenContext): Promise<void> {
  const { database } = localPlaces(uris).meta;
  const { groupId } = uris;
  if (database === null || groupId === undefined) return;
  if ((await readMergedMeta(files, database, groupId)) === null) return;
  const merged = await MergedMeta.open(database, groupId);
  try {
    await merged.remove();
  } finally {
    await merged.close();
  }
}

/**
 * Explains why `local-mixed` is refused. braft uses this form while metadata moves from one store
 * to the other.
 */
function mixedProblem(places: LocalPlaces): string | null {
  return places.meta.kind === 'mixed' ? `${mixedScheme} is read-only` : null;
}

function refuseMixed(uris: InstanceUris, places: LocalPlaces): void {
  const reason = mixedProblem(places);
  if (reason !== null) throw fail('uri.invalid', { uri: uris.meta, reason });
}

async function clearUnused(uris: InstanceUris, { files }: OpenContext): Promise<void> {
  const places = localPlaces(uris);
  if ((await occupiedPlaces(files, places, uris.groupId)) === null)
    await clearPlaces(files, places);
}

async function requireLogDirectory(
  files: FileLayer,
  uris: InstanceUris,
  places: LocalPlaces,
): Promise<void> {
  if (await isDirectory(files, places.log)) return;
  const dropped = /\s/.test(uris.log) ? ' (white space is dropped, as in braft)' : '';
  const actual = `${places.log} does not exist${dropped}`;
  throw fail('instance.missing', { instance: uris.log, actual });
}

async function prepareDirectories(
  files: FileLayer,
  target: { uris: InstanceUris; places: LocalPlaces; action: string },
): Promise<void> {
  const { uris, places, action } = target;
  await requireEmpty(files, { uris, places, action });
  const { meta } = places;
  for (const path of [places.log, meta.directory, meta.database, places.snapshot]) {
    if (path !== null) await makeDirectories(files, path);
  }
}

async function requireEmpty(
  files: FileLayer,
  target: { uris: InstanceUris; places: LocalPlaces; action: string },
): Promise<void> {
  const { uris, places, action } = target;
  const actual = await occupiedPlaces(files, places, uris.groupId);
  if (actual !== null) throw fail('instance.not-empty', { action, instance: uris.log, actual });
}

/** Runs `use` under the instance's lock, which it takes over when it succeeds. */
async function holding<Held>(
  target: {
    uris: InstanceUris;
    places: LocalPlaces;
    how: OpenHow;
    shared: boolean;
    action: string;
  },
  use: (options: OpenLocalOptions) => Promise<Held>,
): Promise<Held> {
  const { uris, places, how, shared, action } = target;
  const { files, checked } = how.context;
  const kind = shared ? 'shared' : 'exclusive';
  const lock = await lockInstance(files, { instance: uris.log, path: places.log, kind, action });
  const { maxSegmentBytes } = how;
  const release = () => lock.release();
  const common = { family: familyName, limits: localLimits, maxSegmentBytes, release, checked };
  try {
    if (!shared) await refuseWriter(files, { instance: uris.log, directory: places.log, action });
    return await use({ files, uris, places, ...common });
  } catch (error) {
    await release();
    throw error;
  }
}

/**
 * Refuses an instance that another process writes. braft takes no locks, but it keeps every segment
 * open for writing. An instance that it writes therefore counts as locked.

 * @throws `instance.locked`
 */
async function refuseWriter(
  files: FileLayer,
  { instance, directory, action }: { instance: string; directory: string; action: string },
): Promise<void> {
  let newest: { readonly name: string; readonly first: bigint } | null = null;
  for (const name of files.writerOf ? await files.list(directory) : []) {
    const found = parseLogName(name);
    if (found.kind !== 'open' && found.kind !== 'closed') continue;
    if (newest === null || found.first > newest.first) newest = { name, first: found.first };
  }
  if (newest === null) return;
  const path = join(directory, newest.name);
  const writer = await files.writerOf?.(path);
  if (writer === null || writer === undefined) return;
  throw fail('instance.locked', { action, instance, holder: `${writer}, which writes ${path}` });
}

/**
 * Creates an empty instance. `log_meta` is what makes a log directory an instance, for braft too.
 */
async function createEmpty({ files, uris, places }: OpenLocalOptions): Promise<void> {
  await requireEmpty(files, { uris, places, action: 'create' });
  const { minIndex } = localLimits;
  await writeProtobufFile(files, join(places.log, logMetaName), encodeLogMeta(minIndex));
}

async function stageLocal(uris: InstanceUris, how: OpenHow): Promise<StagingInstance> {
  const { files } = how.context;
  const places = localPlaces(uris);
  const action = 'import into';
  const present = (await files.stat(places.log))?.kind === 'directory';
  const resumes = present && (await readStagingMarker(files, places.log)) !== undefined;
  if (!resumes) await prepareDirectories(files, { uris, places, action });
  return holding({ uris, places, how, shared: false, action }, async (options) => {
    const marker = await readStagingMarker(files, places.log);
    if (marker === undefined) {
      await requireEmpty(files, { uris, places, action });
      await writeStagingMarker(files, places.log, { family: familyName, progress: null });
    }
    return LocalStaging.resume(options, marker?.progress ?? null);
  });
}

async function otherFiles(files: FileLayer, uris: InstanceUris): Promise<OtherFiles> {
  const own = instancePlaces(uris).filter(({ shared }) => !shared);
  const strays = await Promise.all(
    own.map(({ path }) => straysIn(files, path, (name) => braftName.test(name))),
  );
  return { sideFiles: new Map(), strays: strays.flat() };
}
