/**
 * Confirms that RocksDB has recovered the writes that our own walk found in its logs (FAM-11).
 *
 * The package fixes `paranoid_checks = false`. If RocksDB cannot open or read a log, it therefore
 * skips the rest of that log and reports success, and a writer deletes the log (`RecoverLogFiles`
 * in db/db_impl/db_impl_open.cc).
 *
 * A reader keeps every recovered change in memory, where we count them. A writer recovers in a
 * subdirectory of links, where RocksDB only creates files and deletes links. It gets one log at a
 * time, so the last sequence number of the new tables proves that it has read the whole log. The
 * result, which RocksDB has synced, then enters the database in RocksDB's own order:
 *
 * 1. Move the new tables, MANIFEST and empty log, and sync both directories.
 * 2. Replace CURRENT, and sync both again.
 * 3. Delete the files that the recovery has replaced.
 *
 * After a crash at any point, any RocksDB finds the old or the new files complete. The subdirectory
 * is never read again. The next writer deletes it, also in C++, because its hard links would keep
 * deleted tables on the disk.
 */
import { join } from 'node:path';

import type RocksDb from '@salto-io/rocksdb';

import { fail, messageOf } from '../../../core/errors.ts';
import type { StoreOpenOptions } from '../../engines/chunk-store.ts';
import { removeTree } from '../../files/durable-files.ts';
import { nodeFileLayer as files } from '../../files/node-file-layer.ts';
import { systemFailure } from '../../files/system-errors.ts';
import { closeDatabase, hungClose, openDatabase } from './database.ts';
import { closeInTime } from './hung-closes.ts';
import { linkFile } from './linked-file.ts';
import { namedManifest } from './lost-manifest.ts';
import { readManifest } from './manifest.ts';
import { withoutFailedEdit } from './torn-manifest-edit.ts';
import type { LogFindings } from './write-ahead-log.ts';

type Writes = LogFindings['writes'];

const dataFile = /^(\d+\.(sst|log)|MANIFEST-\d+)$/;
const numberOf = (name: string): number => Number(/\d+/.exec(name)?.[0]);

/** Checks a database that was opened for reading. @throws `io.failed` */
export function requireRecovered(
  db: RocksDb,
  { path, writes }: { readonly path: string; readonly writes: Writes },
): void {
  const logged = [...writes.values()].reduce((sum, { changes }) => sum + changes, 0);
  if (Number(db.getProperty('rocksdb.num-entries-active-mem-table')) < logged)
    throw unreadLog(path, [...writes.keys()].join(', '));
}

function unreadLog(path: string, log: string): Error {
  const causes = 'a read error or too many open files';
  const reason = `RocksDB has skipped writes in ${log}, as it does after ${causes}; they are still stored`;
  return fail('io.failed', { action: 'open', path, reason });
}

/** Moves the writes into tables, so that the next opening has none to lose. @throws `io.failed` */
export async function recoverLogs(options: StoreOpenOptions, writes: Writes): Promise<void> {
  const recovery = new Recovery(options);
  await recovery.discard();
  if (writes.size === 0) return;
  try {
    await recovery.prepare(writes).catch(async (error: unknown) => {
      if (!/no space|quota/i.test(messageOf(error))) throw error;
      await recovery.makeRoom();
      await recovery.prepare(writes);
    });
    await recovery.publish();
  } catch (error) {
    throw systemFailure(error) ?? error;
  } finally {
    // If the disk refuses this, the next opening tries again.
    await recovery.discard().catch(() => {});
  }
}

class Recovery {
  readonly #options: StoreOpenOptions;
  readonly #path: string;
  readonly #work: string;

  constructor(options: StoreOpenOptions) {
    this.#options = options;
    this.#path = options.path;
    this.#work = join(options.path, 'quorumshift-recovery');
  }

  discard(): Promise<void> {
    return removeTree(files, this.#work);
  }

  async prepare(writes: Writes): Promise<void> {
    const names = await files.list(this.#path);
    const needed = new Set(['CURRENT', 'IDENTITY', 'LOCK', await namedManifest(this.#path)]);
    await files.makeDirectory(this.#work);
    for (const name of names) if (needed.has(name) || name.endsWith('.sst')) await this.#link(name);
    // RocksDB numbers new files from the highest that it sees, so none gets the name of an old one.
    const highest = names.reduce(
      (most, name) => (dataFile.test(name) ? Math.max(most, numberOf(name)) : most),
      0,
    );
    await (await files.open(join(this.#work, `${highest + 1}.dbtmp`), 'create')).close();
    for (const [log, { lastSequence }] of writes) {
      if ((await this.#recover(log)) < lastSequence) throw unreadLog(this.#path, log);
    }
  }

  /** Returns the last sequence number of the tables afterwards. */
  async #recover(log: string): Promise<number> {
    // Recovering the empty log of the previous turn would retire every log with a lower number.
    await removeFiles(this.#work, (name) => /\.log$|^OPTIONS-/.test(name));
    await this.#link(log);
    const db = await openDatabase(this.#work, this.#options);
    if (!(await closeInTime(() => closeDatabase(db, this.#path), { foundFull: false })))
      throw hungClose(this.#path);
    // A compaction may have begun meanwhile, and failed.
    await withoutFailedEdit(this.#work, { readOnly: false });
    return (await readManifest(this.#work))?.tableSequence ?? 0;
  }

  #link(name: string): Promise<void> {
    return linkFile(join(this.#path, name), join(this.#work, name));
  }

  /**
   * Deletes the tables of an interrupted flush, as RocksDB would before its recovery. The OPTIONS
   * files, which each opening writes and none needs, make up for the size of the subdirectory.
   */
  async makeRoom(): Promise<void> {
    await this.discard();
    const manifest = await readManifest(this.#path);
    const isUnused = (name: string) =>
      name.endsWith('.sst') &&
      manifest?.isUnderstood === true &&
      !manifest.tables.has(numberOf(name));
    await removeFiles(this.#path, (name) => name.startsWith('OPTIONS-') || isUnused(name));
  }

  async publish(): Promise<void> {
    const [before, after] = [
      new Set(await files.list(this.#path)),
      new Set(await files.list(this.#work)),
    ];
    const move = (name: string) => files.rename(join(this.#work, name), join(this.#path, name));
    for (const name of after) if (dataFile.test(name) && !before.has(name)) await move(name);
    await this.#syncMoves();
    await move('CURRENT');
    await this.#syncMoves();
    await removeFiles(this.#path, (name) => dataFile.test(name) && !after.has(name));
  }

  async #syncMoves(): Promise<void> {
    await files.syncDirectory(this.#path);
    await files.syncDirectory(this.#work);
  }
}

async function removeFiles(directory: string, matches: (name: string) => boolean): Promise<void> {
  for (const name of await files.list(directory)) {
    if (matches(name)) await files.removeFile(join(directory, name));
  }
}
