/** A faulty family: its store acknowledges writes, and keeps only its format. */
import { engineFamily, engineLimits, type Family } from '../../../../library/storage.ts';
import { openSqliteStore } from '../../../../storage/families/sqlite/engine.ts';

export const forgetfulFamily: Family = engineFamily({
  name: 'forgetful',
  formatVersion: '1',
  limits: engineLimits,
  openStore: async (options) => {
    const store = await openSqliteStore(options);
    const write = store.write.bind(store);
    store.write = ({ records, durable }) => {
      const format = [...records].filter(([name]) => name === 'format');
      return write({ chunks: [], records: new Map(format), durable });
    };
    return store;
  },
});
