/** `rocksdb:///directory`: one RocksDB per instance (engine-family.ts has the layout). */
import { createRequire } from 'node:module';
import { join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import type { Family, InstanceUris } from '../../contracts.ts';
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

/** On Linux, its package has a binary only for x86-64. An operator may have compiled another. */
function platformProblem(): string | null {
  try {
    if (process.arch !== 'x64') createRequire(import.meta.url)('@salto-io/rocksdb');
    return null;
  } catch {
    return `the family rocksdb needs x86-64, and this machine is ${process.arch}; choose another family, such as sqlite`;
  }
}

function supported(uris: InstanceUris): InstanceUris {
  const reason = platformProblem();
  if (reason !== null) throw fail('uri.invalid', { uri: uris.log, reason });
  return uris;
}

export const rocksdbFamily: Family = {
  ...family,
  targetProblem: platformProblem,
  open: async (uris, mode, context) => family.open(supported(uris), mode, context),
  stage: async (uris, context) => family.stage(supported(uris), context),
  // It finds only snapshots of format 7. No other program writes those of earlier formats.
  surveySnapshot: (uris, { files }) => {
    const [place] = family.places(uris);
    return surveySnapshot(files, place ? join(place.path, 'snapshots') : null);
  },
};
