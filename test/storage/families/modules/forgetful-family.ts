/** A faulty family: its store ignores removals, so truncated entries come back. */
import { engineFamily, engineLimits, type Family } from '../../../../library/storage.ts';
import { openSqliteStore } from '../../../../storage/families/sqlite/engine.ts';

export const forgetfulFamily: Family = engineFamily({
  name: 'forgetful',
  formatVersion: '1',
  limits: engineLimits,
  openStore: async (options) => {
    const store = await openSqliteStore(options);
    const write = store.write.bind(store);
    store.write = ({ chunks, records, durable }) => write({ chunks, records, durable });
    return store;
  },
});
