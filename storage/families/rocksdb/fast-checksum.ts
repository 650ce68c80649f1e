/**
 * RocksDB's package was compiled without the processor's instruction for CRC-32C: checksums by
 * tables take a third of an import's processor time. It calls its function for them by name,
 * through the dynamic linker, which prefers a library that was loaded before. The native part
 * brings one (native/rocksdb-checksum). The checksums are the same, so a database that was written
 * with it opens without it, and the reverse.
 */
import koffi from 'koffi';

import { messageOf } from '../../../core/errors.ts';
import { nativeFile, nativePart } from '../../bulk/native-addon.ts';

/** koffi unloads a library that nothing refers to. Null: it could not be loaded. */
let library: object | null | undefined;

/** Before the package is loaded; afterwards it changes nothing. */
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
