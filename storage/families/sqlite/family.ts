/** `sqlite:///directory`: one SQLite database per instance (engine-family.ts has the layout). */
import type { Family } from '../../contracts.ts';
import { engineFamily, engineLimits } from '../../engines/engine-family.ts';

export const sqliteFamily: Family = engineFamily({
  name: 'sqlite',
  isBuiltIn: true,
  formatVersion: '1',
  piecesVersion: '2',
  listingVersion: '3',
  // SQLITE_MAX_LENGTH is 1e9 for a whole row, with the entry's header, the key and the checksum.
  limits: { ...engineLimits, maxPayloadBytes: 1_000_000_000 - 1024 },
  // Loaded when an instance is opened, so commands on other families start faster.
  openStore: async (options) => (await import('./engine.ts')).openSqliteStore(options),
});
