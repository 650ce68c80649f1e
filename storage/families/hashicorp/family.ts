/**
 * The families `boltdb` and `wal`: the Raft directory of a program that uses hashicorp/raft with
 * raft-boltdb or raft-wal, such as Consul, Nomad or Vault. They read and write the files of those
 * libraries, so the program needs no change.
 */
import { join } from 'node:path';

import type { Family, InstanceUris, OpenContext } from '../../contracts.ts';
import { batchBytes } from '../../entry-batch.ts';
import { occupiedDirectory } from '../../files/instance-directory.ts';
import { boltDatabase } from './bbolt/bolt-database.ts';
import { boltdbFormat } from './boltdb/store.ts';
import { limitsOf } from './limits.ts';
import { RaftOpening, requireStore } from './opening.ts';
import { RaftDirectory } from './raft-directory.ts';
import type { StoreFormat } from './raft-store.ts';
import { parseRaftUri } from './raft-uri.ts';
import { recoveryName } from './side-files.ts';
import { vaultDbPath } from './vault-index.ts';
import { walFormat } from './wal/store.ts';

export const boltdbFamily: Family = raftFamily(boltdbFormat);
export const walFamily: Family = raftFamily(walFormat());

export function raftFamily(format: StoreFormat): Family {
  const { name } = format;
  const placeOf = (uris: InstanceUris, { files, skipsStrayFiles = false }: OpenContext) => ({
    files,
    skipsStrayFiles,
    format,
    uri: parseRaftUri(uris),
  });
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
    open: async (uris, mode, context) => new RaftOpening(placeOf(uris, context), uris).open(mode),
    stage: async (uris, context) => new RaftOpening(placeOf(uris, context), uris).stage(),
    occupied: async (uris, { files }) => occupiedDirectory(files, parseRaftUri(uris).directory),
    programLock: (uris) => join(parseRaftUri(uris).directory, format.lockedFile),
    recoveryFile: (uris) => join(parseRaftUri(uris).directory, recoveryName),
    externalSnapshot: (uris) => vaultDbPath(parseRaftUri(uris).directory),
    externalDatabase: boltDatabase,
    logRange: (uris, context) => peeking(uris, context, ({ state }) => state),
    peek: (uris, context) =>
      peeking(uris, context, ({ state, warnings, hazards, externalIndex }) => ({
        state,
        warnings,
        hazards,
        externalIndex,
      })),
    compactedBytes: (uris, context) =>
      peeking(uris, context, (directory) => estimateBytes(directory, format)),
    unusedBytes: (uris, context) =>
      peeking(uris, context, async (directory) => {
        // A WAL deletes its own segments, and its locked file is small.
        const file = join(parseRaftUri(uris).directory, format.lockedFile);
        const used = (await estimateBytes(directory, format)) - directory.snapshots.bytes;
        return Math.max(0, ((await context.files.stat(file))?.bytes ?? 0) - used);
      }),
  };
}

/** From a few runs of entries, spread over the log. */
async function estimateBytes(directory: RaftDirectory, format: StoreFormat): Promise<number> {
  const { firstIndex, lastIndex } = directory.state;
  const count = lastIndex - firstIndex + 1n;
  const how = { maxBytes: 1024 * 1024, passing: true, statesPayloads: false, hashesLeaves: false };
  const runs = count < 8n ? count : 8n;
  let bytes = directory.snapshots.bytes + 32 * 1024;
  for (let run = 0n; run < runs; run += 1n) {
    const [from, end] = [run, run + 1n].map((n) => firstIndex + (count * n) / runs) as [
      bigint,
      bigint,
    ];
    for await (const batch of directory.store.read(from, end - 1n, how)) {
      bytes += (batchBytes(batch) / batch.count + format.entryOverhead) * Number(end - from);
      break;
    }
  }
  return Math.round(bytes);
}
