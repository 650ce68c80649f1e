/**
 * Loads the code that the database families otherwise load at their first opening. For a process
 * that runs for long: by then its installation may have been upgraded under it, and appends would
 * wait for the loading.
 */
export async function loadEngines(): Promise<void> {
  await Promise.all([
    import('./rocksdb/engine.ts'),
    import('./sqlite/engine.ts'),
    import('../engines/decode-records.ts'),
  ]);
}
