/** `rocksdb:///directory`: one RocksDB per instance (engine-family.ts has the layout). */
import { join } from 'node:path';

import type { Family } from '../../contracts.ts';
import { engineFamily, engineLimits } from '../../engines/engine-family.ts';
import { surveySnapshot } from '../local/snapshots/snapshot-survey.ts';
import { braftLayout } from './braft-layout.ts';

const family = engineFamily({
  name: 'rocksdb',
  isBuiltIn: true,
  formatVersion: '3',
  // Its chunks have no checksums of their own.
  earlierVersions: ['2'],
  piecesVersion: '4',
  listingVersion: '5',
  numberedVersion: '6',
  processLayout: braftLayout,
  // A value goes through one Buffer and one WriteBatch, whose lengths are 32-bit.
  limits: { ...engineLimits, maxPayloadBytes: 2 ** 30 },
  // Loaded when an instance is opened, so commands on other families start faster.
  openStore: async (options) => (await import('./engine.ts')).openRocksDbStore(options),
});

export const rocksdbFamily: Family = {
  ...family,
  // It finds only snapshots of format 7. No other program writes those of earlier formats.
  surveySnapshot: (uris, { files }) => {
    const [place] = family.places(uris);
    return surveySnapshot(files, place ? join(place.path, 'snapshots') : null);
  },
};
