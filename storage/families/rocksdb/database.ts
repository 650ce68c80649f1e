/**
 * Opens and closes RocksDB with our options. This is the only file that loads its package.
 *
 * `@salto-io/rocksdb` turns off `paranoid_checks` and the checksums of scans, so its results must
 * be checked. The package is used anyway, because the other bindings cannot read Snappy, do not run
 * on every supported Node, or write tables that earlier releases and a service's RocksDB 7.8 cannot
 * read. None exports RocksDB's C API.
 */
import { join } from 'node:path';

import type RocksDb from '@salto-io/rocksdb';

import { fail } from '../../../core/errors.ts';
import type { StoreOpenOptions } from '../../engines/chunk-store.ts';
import { readWhole } from '../../files/durable-files.ts';
import { nodeFileLayer } from '../../files/node-file-layer.ts';
import { shareNativeHeaps } from '../../os/malloc-limit.ts';
import { maxCurrentBytes } from './lost-manifest.ts';

/** Blocks of 64 KiB: a chunk is one or two of them, and compresses better than in 4 KiB. */
const blockBytes = 64 * 1024;
/**
 * Two write buffers may be in memory. Compared with 4 MiB, this size gives half the table files and
 * syncs, and a tenth less processor time for an import that does not compress. Larger buffers only
 * use more memory.
 */
const writeBufferBytes = 8 * 1024 * 1024;
const cacheBytes = 8 * 1024 * 1024;
/**
 * An import makes 128 table files for each GiB, and each that is open takes memory and a
 * descriptor. The package would keep 1,000 open. A log is read in order, so few are needed.
 */
const maxOpenFiles = 64;

const writers = new Map<RocksDb, string>();

/** Whether this process has the database open for writing, as it does after a hung close. */
export function hasWriter(path: string): boolean {
  return [...writers.values()].includes(path);
}

/** How often RocksDB has failed to open the LOCK file in each directory. */
const failedLocks = new Map<string, number>();

/**
 * After RocksDB has failed to open a LOCK file, it refuses that path until the process ends
 * (`LockFile` in env/fs_posix.cc). Each such failure therefore changes the directory's spelling.
 * The count is written in binary, with `/.` and `/`, so that the path stays short.
 */
function spellingOf(directory: string): string {
  const count = failedLocks.get(directory);
  if (count === undefined) return directory;
  return `${directory}${count.toString(2).replaceAll('1', '/.').replaceAll('0', '/')}/.`;
}

/**
 * Opens the database without any check of ours.
 * @param directory may hold links to the files of `path`, which errors name
 */
export async function openDatabase(
  directory: string,
  { path, mode, bulk }: StoreOpenOptions,
): Promise<RocksDb> {
  shareNativeHeaps();
  const { default: RocksDbConstructor } = await import('@salto-io/rocksdb');
  const spelling = spellingOf(directory);
  const db = new RocksDbConstructor(spelling);
  const error = await new Promise<Error | null | undefined>((resolve) => {
    db.open(
      {
        createIfMissing: mode === 'create',
        errorIfExists: mode === 'create',
        readOnly: mode === 'read-only',
        // A second compression would gain nothing on what an import has compressed.
        compression: !bulk,
        blockSize: blockBytes,
        writeBufferSize: writeBufferBytes,
        cacheSize: cacheBytes,
        maxOpenFiles,
      },
      resolve,
    );
  });
  if (error?.message.includes('open a file for lock'))
    failedLocks.set(directory, (failedLocks.get(directory) ?? 0) + 1);
  if (error) {
    error.message = error.message.replaceAll(spelling, () => path);
    throw await openingError(error, path);
  }
  if (mode !== 'read-only') writers.set(db, path);
  return db;
}

/** A read-only RocksDB reports every failure to read CURRENT as "NotFound". */
async function openingError(cause: Error, path: string): Promise<Error> {
  if (!/^NotFound: .*CURRENT/.test(cause.message)) return storeError(cause, 'open', path);
  const file = join(path, 'CURRENT');
  if (/^MANIFEST-\d+\n$/.test(String(await readWhole(nodeFileLayer, file, maxCurrentBytes)))) {
    const reason = 'RocksDB has failed to read it, although it is intact';
    return fail('io.failed', { action: 'read', path: file, reason }, { cause });
  }
  const reason = 'it should name the database’s manifest, but is empty, damaged or missing';
  return fail('data.corrupt', { file, offset: 0, reason }, { cause });
}

export async function closeDatabase(db: RocksDb, path: string): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    db.close((error) => (error ? reject(storeError(error, 'close', path)) : resolve()));
  });
  writers.delete(db);
}

export function hungClose(path: string): Error {
  return storeError(new Error('RocksDB does not shut down, so stop this process'), 'close', path);
}

export function storeError(error: Error, action: string, path: string): Error {
  if (error.message.includes('Too many open files')) {
    return fail(
      'io.too-many-open-files',
      { action, path, reason: error.message },
      { cause: error },
    );
  }
  if (error.message.startsWith('Corruption')) {
    return fail('data.corrupt', { file: path, offset: 0, reason: error.message }, { cause: error });
  }
  return fail('io.failed', { action, path, reason: error.message }, { cause: error });
}
