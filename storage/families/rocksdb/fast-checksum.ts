/**
 * RocksDB's package was compiled without the processor's instruction for CRC-32C, so its
 * table-driven checksums take a third of an import's processor time. It calls its function for them
 * by name, through the dynamic linker, which prefers a library that was loaded before. The native
 * addon includes such a library (native/rocksdb-checksum). The checksums are the same, so a
 * database that was written with it opens without it, and the reverse.
 */
import koffi from 'koffi';

import { messageOf } from '../../../core/errors.ts';
import { nativeFile, nativePart } from '../../bulk/native-addon.ts';

/** koffi unloads a library that nothing refers to. Null if it could not be loaded. */
let library: object | null | undefined;

/** Call this before the package is loaded. Afterwards it has no effect. */
export function offerFastChecksum(): void {
  if (nativePart === null || library !== undefined) return;
  try {
    library = koffi.load(nativeFile('-rocksdb-checksum.so'), { global: true });
  } catch (error) {
    library = null;
    process.emitWarning(
      `RocksDB works, but more slowly, until Quorumshift is installed again: ${messageOf(error)}`,
    );
  }
}
