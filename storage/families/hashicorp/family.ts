/**
 * The families `boltdb` and `wal`: the Raft directory of a program that uses hashicorp/raft with
 * raft-boltdb or raft-wal, such as Consul, Nomad or Vault. They read and write the files of those
 * libraries, so the program needs no change.
 */
import { join } from 'node:path';

import type { DroppedSnapshot, Family, InstanceUris, OpenContext } from '../../contracts.ts';
import { allocatedBytes } from '../../files/disk-usage.ts';
import { occupiedDirectory } from '../../files/instance-directory.ts';
import { boltDatabase } from './bbolt/bolt-database.ts';
import { withBoltFile } from './bbolt/bolt-file.ts';
import { measureBolt } from './bbolt/live-bytes.ts';
import { boltdbFormat } from './boltdb/store.ts';
import { limitsOf } from './limits.ts';
import { RaftOpening, requireStore } from './opening.ts';
import { RaftDirectory } from './raft-directory.ts';
import type { StoreFormat } from './raft-store.ts';
import { parseRaftUri } from './raft-uri.ts';
import { filesBesideStore, recoveryName, snapshotsName } from './side-files.ts';
import { droppedSnapshots } from './snapshots/dropped-snapshots.ts';
import { straysAmongSnapshots } from './snapshots/stray-files.ts';
import { storedServers } from './stored-servers.ts';
import { describeUsage } from './trim/space-usage.ts';
import { boltFilesIn, raftDirectory, trimDirectory } from './trim/trim-directory.ts';
import { trimFiles, trimmableBytes } from './trim/trim-files.ts';
import { forecast } from './trim/trim-forecast.ts';
import { vaultDbPath } from './vault-index.ts';
import { walFormat } from './wal/store.ts';

export const boltdbFamily: Family = raftFamily(boltdbFormat);
export const walFamily: Family = raftFamily(walFormat());

export function raftFamily(format: StoreFormat): Family {
  const { name } = format;
  const placeOf = (
    uris: InstanceUris,
    { files, skipsStrayFiles = false, isCopy = false, isAudited = false }: OpenContext,
  ) => ({
    files,
    skipsStrayFiles,
    isCopy,
    isAudited,
    format,
    uri: parseRaftUri(uris),
  });
  const lockedFile = (uris: InstanceUris) => join(parseRaftUri(uris).directory, format.lockedFile);
  const peeking = async <Result>(
    uris: InstanceUris,
    context: OpenContext,
    look: (directory: RaftDirectory) => Result | Promise<Result>,
  ): Promise<Result> => {
    await requireStore(placeOf(uris, context));
    const directory = await RaftDirectory.open(placeOf(uris, context), 'peek');
    try {
      return await look(directory);
    } finally {
      await directory.store.close();
    }
  };
  return {
    name,
    schemes: [name],
    formatVersion: '1',
    limits: limitsOf(format),
    limitsAt: (uris) => limitsOf(format, parseRaftUri(uris)),
    readsOptions: true,
    expand: (uri) => {
      const uris = { log: uri, meta: uri, snapshot: uri };
      parseRaftUri(uris);
      return uris;
    },
    places: (uris) => [{ role: 'all', path: parseRaftUri(uris).directory, shared: false }],
    relocate: (uris, move) => {
      const { directory, query } = parseRaftUri(uris);
      const uri = `${name}://${move(directory)}${query}`;
      return { ...uris, log: uri, meta: uri, snapshot: uri };
    },
    open: async (uris, mode, context) =>
      new RaftOpening(placeOf(uris, context), uris).open(mode, context.peeks),
    stage: async (uris, context) => new RaftOpening(placeOf(uris, context), uris).stage(),
    occupied: async (uris, { files }) => occupiedDirectory(files, parseRaftUri(uris).directory),
    otherFiles: async (uris, { files }) => {
      const uri = parseRaftUri(uris);
      const { sideFiles, strays } = await filesBesideStore(files, { uri, format });
      const inStore = (await format.strayFiles?.(files, uri.directory)) ?? [];
      const inSnapshots = await straysAmongSnapshots(files, join(uri.directory, snapshotsName));
      return { sideFiles, strays: [...strays, ...inStore, ...inSnapshots] };
    },
    guardNames: [format.ownName, format.rivalName],
    programLock: lockedFile,
    recoveryFile: (uris) => join(parseRaftUri(uris).directory, recoveryName),
    externalSnapshot: (uris) => vaultDbPath(parseRaftUri(uris).directory),
    externalDatabase: boltDatabase,
    trimming: {
      trimmableBytes,
      forecast,
      raftDirectory,
      describeUsage,
      trimFiles,
      filesIn: boltFilesIn,
      trimDirectory,
    },
    storedServers: (uris, context) => storedServers(placeOf(uris, context)),
    logRange: (uris, context) => peeking(uris, context, ({ state }) => state),
    peek: (uris, context) =>
      peeking(uris, context, ({ state, warnings, hazards, externalIndex }) => ({
        state,
        warnings,
        hazards,
        externalIndex,
      })),
    peekTimeFormat: (uris, context) =>
      peeking(uris, context, (directory) => directory.timeFormat()),
    compactedBytes: (uris, context, targetFamily = name) =>
      peeking(uris, context, async (directory) => {
        // Of the two, BoltDB takes more, so it stands in for any other family.
        const target = targetFamily === 'wal' ? walFormat() : boltdbFormat;
        return directory.snapshots.bytes + (await logBytes(directory, target));
      }),
    unusedBytes: (uris, context) =>
      peeking(uris, context, async (directory) => {
        const dropped = await droppedIn(directory, uris, context);
        const paths = dropped.flatMap(({ kind, path }) => (kind === 'abandoned' ? path : []));
        const abandoned = await allocatedBytes(context.files, paths);
        // A WAL deletes its own segments, and its locked file is small.
        if (format.ownName !== format.lockedFile) return abandoned;
        const stored = await allocatedBytes(context.files, [lockedFile(uris)]);
        return abandoned + Math.max(0, stored - (await logBytes(directory, format)));
      }),
    droppedSnapshots: (uris, context) =>
      peeking(uris, context, (directory) => droppedIn(directory, uris, context)),
    refilledBytes: async (uris, { files }) =>
      (await withBoltFile(files, lockedFile(uris), measureBolt)).refilledBytes,
  };
}

function droppedIn(
  { snapshots }: RaftDirectory,
  uris: InstanceUris,
  { files }: OpenContext,
): Promise<DroppedSnapshot[]> {
  return droppedSnapshots(
    files,
    join(parseRaftUri(uris).directory, snapshotsName),
    snapshots.complete,
  );
}

/** For the meta pages, the stable keys, and the pages that an import's commits replace. */
const emptyStoreBytes = 64 * 1024;

/** Reads every entry, because a few of them may hold most of the bytes. */
async function logBytes({ state, store }: RaftDirectory, target: StoreFormat): Promise<number> {
  const how = { maxBytes: 1024 * 1024, passing: true, statesPayloads: false };
  let bytes = emptyStoreBytes;
  for await (const batch of store.read(state.firstIndex, state.lastIndex, how)) {
    bytes += target.importedBytes(batch);
  }
  return bytes;
}
