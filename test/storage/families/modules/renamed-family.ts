/** A family's module, as a user writes one: SQLite's store under another scheme. */
import { engineFamily, engineLimits, type Family } from '../../../../library/storage.ts';
import { openSqliteStore } from '../../../../storage/families/sqlite/engine.ts';

export const renamedFamily: Family = engineFamily({
  name: 'renamed',
  formatVersion: '1',
  limits: engineLimits,
  openStore: openSqliteStore,
});
