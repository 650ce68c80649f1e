/**
 * Lets an iterator end after its read has failed, as it does at a damaged block or a deleted table.
 *
 * The package defers the end of an iterator until its read is over, but notes that only for a read
 * that succeeds (`NextWorker` in binding.cc). After a failure, neither the iterator nor the
 * database would ever close, and the process would abort when it exits. No method of the package
 * clears that state, so this file calls the C++ function that a successful read calls.
 */
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { inspect } from 'node:util';

import type { RocksDbIterator } from '@salto-io/rocksdb';
import koffi from 'koffi';

/** `void CheckEndCallback(Iterator*)` */
const endOfRead = 'void _Z16CheckEndCallbackP8Iterator(void *iterator)';
const pointerBytes = BigInt(koffi.sizeof('void *'));

let noteEndOfRead: ((iterator: bigint) => void) | undefined;

/**
 * Call this when a read has failed, before the iterator is used again.
 * @returns whether the iterator can be ended; false only with another build of the package or Node
 */
export function releaseFailedIterator(iterator: RocksDbIterator): boolean {
  try {
    const address = addressOf(iterator);
    if (address === null) return false;
    noteEndOfRead ??= koffi.load(packageBinary()).func(endOfRead);
    noteEndOfRead(address);
    return true;
  } catch {
    return false;
  }
}

function packageBinary(): string {
  const main = createRequire(import.meta.url).resolve('@salto-io/rocksdb');
  const loader = createRequire(main)('node-gyp-build') as { path(directory: string): string };
  return loader.path(dirname(main));
}

/**
 * Finds the C++ iterator. Node shows the address of a wrapper, whose second field points to the
 * object (`ExternalWrapper` in js_native_api_v8.cc). The iterator's first field points to its
 * database, which confirms the result. It would also show a Node that has no wrappers.
 */
function addressOf({ context, db }: RocksDbIterator): bigint | null {
  const [shown, database] = [shownAddress(context), shownAddress(db.context)];
  if (shown === null || database === null) return null;
  if (pointerAt(shown) === database) return shown;
  const iterator = pointerAt(shown + pointerBytes);
  return pointerAt(iterator) === pointerAt(database + pointerBytes) ? iterator : null;
}

function shownAddress(external: object): bigint | null {
  const digits = /^\[External: ([\da-f]+)\]$/.exec(inspect(external, { colors: false }))?.[1];
  return digits === undefined ? null : BigInt(`0x${digits}`);
}

function pointerAt(address: bigint): bigint {
  return BigInt(koffi.decode(address, 'uintptr_t') as number | bigint);
}
