/** `rocksdb:///directory`: one RocksDB per instance (engine-family.ts has the layout). */
import type { Family } from '../../contracts.ts';
import { engineFamily, engineLimits } from '../../engines/engine-family.ts';

export const rocksdbFamily: Family = engineFamily({
  name: 'rocksdb',
  isBuiltIn: true,
  formatVersion: '3',
  // Its chunks have no checksums of their own.
  earlierVersions: ['2'],
  piecesVersion: '4',
  listingVersion: '5',
  // A value goes through one Buffer and one WriteBatch, whose lengths are 32-bit.
  limits: { ...engineLimits, maxPayloadBytes: 2 ** 30 },
  // Loaded when an instance is opened, so commands on other families start faster.
  openStore: async (options) => (await import('./engine.ts')).openRocksDbStore(options),
});
