// `lmdb:///directory`: one LMDB environment for each instance. `engineFamily` adds everything that
// does not depend on the database: locking, staging, snapshots, term and vote, and the log's rules.
import { engineFamily, engineLimits } from 'quorumshift/storage';

import { LmdbStore } from './store.mjs';

/** @type {import('quorumshift/storage').Family} */
export const lmdbFamily = engineFamily({
  name: 'lmdb',
  formatVersion: '1',
  limits: engineLimits,
  openStore: async (options) => new LmdbStore(options),
});
