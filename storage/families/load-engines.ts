/**
 * Loads the code that the database families otherwise load at their first opening. This is for
 * long-running processes. By the first opening, their installation may have been upgraded, and
 * appends would wait for the loading.
 */
export async function loadEngines(): Promise<void> {
  await Promise.all([
    import('./rocksdb/engine.ts'),
    import('./sqlite/engine.ts'),
    import('../engines/decode-records.ts'),
  ]);
}
