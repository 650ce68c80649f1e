/** `rocksdb:///directory`: one RocksDB per instance (engine-family.ts has the layout). */
import type { Family } from '../../contracts.ts';
import { engineFamily } from '../../engines/engine-family.ts';
import { snapshotPathFault } from '../../snapshots/snapshot-path.ts';

export const rocksdbFamily: Family = engineFamily({
  name: 'rocksdb',
  formatVersion: '3',
  // Its chunks have no checksums of their own.
  earlierVersions: ['2'],
  piecesVersion: '4',
  limits: {
    minIndex: 0n,
    // The index after the last one is an i64 too.
    maxIndex: 2n ** 63n - 2n,
    // A value goes through one Buffer and one WriteBatch, whose lengths are 32-bit.
    maxPayloadBytes: 2 ** 30,
    noOpPayload: true,
    votedFor: () => null,
    path: snapshotPathFault,
  },
  // Loaded when one is opened, so commands on other families begin sooner.
  openStore: async (options) => (await import('./engine.ts')).openRocksDbStore(options),
});
