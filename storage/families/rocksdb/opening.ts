/** The order of checks and repairs around an opening, for a reader and for a writer (FAM-11). */
import type RocksDb from '@salto-io/rocksdb';

import { fail } from '../../../core/errors.ts';
import type { StoreOpenOptions } from '../../engines/chunk-store.ts';
import { recoverLogs, requireRecovered } from './confirmed-recovery.ts';
import { closeDatabase, hasWriter, openDatabase } from './database.ts';
import { namedManifest, restoreManifest } from './lost-manifest.ts';
import { watchManifest } from './manifest.ts';
import { refuseNewerTables } from './newer-tables.ts';
import { requireIntactTables } from './table-metadata.ts';
import { withoutFailedEdit, type DatabaseFiles } from './torn-manifest-edit.ts';
import { requireIntactLogs, surveyImportLogs, type LogFindings } from './write-ahead-log.ts';

interface OpenDatabase extends Pick<DatabaseFiles, 'release'> {
  readonly db: RocksDb;
}

const mostReaderAttempts = 10;

/**
 * Opens the database with every write that its files hold.
 * @param beforeDeletion runs before a writer deletes a table that the MANIFEST does not list
 * @throws `io.failed`, `data.corrupt`, `format.newer`
 */
export async function openChecked(
  options: StoreOpenOptions,
  beforeDeletion: () => Promise<void>,
): Promise<OpenDatabase> {
  const { path, mode } = options;
  if (mode === 'read-only') return openBesideWriter(options);
  const db = await (mode === 'create'
    ? openDatabase(path, options)
    : openWriter(options, beforeDeletion));
  return { db, release: async () => {} };
}

async function checkFiles({ path, mode, bulk }: StoreOpenOptions): Promise<LogFindings> {
  await refuseNewerTables(path);
  if (mode === 'read-write') await restoreManifest(path);
  await requireIntactTables(path);
  return bulk ? surveyImportLogs(path) : requireIntactLogs(path);
}

/** A running writer deletes logs and tables, so a failure counts only if it has deleted none. */
async function openBesideWriter(options: StoreOpenOptions): Promise<OpenDatabase> {
  const { path } = options;
  for (let attempt = 1; ; attempt += 1) {
    const hasChanged = await watchManifest(path, await namedManifest(path));
    try {
      return await openReader(options);
    } catch (cause) {
      if (!(await hasChanged())) throw cause;
      const reason = 'a running process replaces its files faster than they can be read';
      if (attempt === mostReaderAttempts)
        throw fail('io.failed', { action: 'open', path, reason }, { cause });
    }
  }
}

async function openReader(options: StoreOpenOptions): Promise<OpenDatabase> {
  const { path } = options;
  const { needlessAt, writes } = await checkFiles(options);
  const { directory, release } = await withoutFailedEdit(path, { readOnly: true, needlessAt });
  let db: RocksDb | undefined;
  try {
    db = await openDatabase(directory, options);
    requireRecovered(db, { path, writes });
    return { db, release };
  } catch (error) {
    if (db !== undefined) await closeDatabase(db, path);
    await release();
    throw error;
  }
}

async function openWriter(
  options: StoreOpenOptions,
  beforeDeletion: () => Promise<void>,
): Promise<RocksDb> {
  const { path } = options;
  // Within one process, RocksDB's lock goes by the path, which differs during a recovery.
  if (hasWriter(path)) {
    const reason = 'this process still has the database open, so restart it';
    throw fail('io.failed', { action: 'open', path, reason });
  }
  const { needlessAt, writes, hasUnlistedTable } = await checkFiles(options);
  if (hasUnlistedTable) await beforeDeletion();
  await withoutFailedEdit(path, { readOnly: false, needlessAt });
  await recoverLogs(options, writes);
  const manifest = await namedManifest(path);
  try {
    return await openDatabase(path, options);
  } catch (error) {
    // If the disk refuses this too, the next opening tries again.
    if (manifest !== null) await restoreManifest(path, manifest).catch(() => {});
    throw error;
  }
}
