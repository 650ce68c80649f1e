/**
 * When RocksDB 6.17 opens a database, it parses the metaindex and the properties of its tables
 * without verifying their checksums. A flipped bit there can abort the whole process, with all its
 * replicas, so those two blocks are verified first (FAM-11). It would also notice a missing table
 * only at a read, after a writer has deleted every table that the MANIFEST does not list.
 */
import { join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import { leadingVarints } from '../../braft-payloads/protobuf.ts';
import { crc32c } from '../../bulk/native-packages.ts';
import { isErrno } from '../../files/durable-files.ts';
import type { FileHandle } from '../../files/file-layer.ts';
import { nodeFileLayer as files } from '../../files/node-file-layer.ts';
import { readManifest, tableName } from './manifest.ts';
import { footerBytes } from './newer-tables.ts';
import { checksumAt } from './record-log.ts';

const magicNumber = 0x88e241b785f4cff7n;
const crc32cType = 1;
/** Follows each block: its compression (u8), and the checksum of both (u32). */
const trailerBytes = 5;
/** Each of the two blocks has about 1 KB at most. */
const maxBlockBytes = 1 << 20;
/** The end of the key whose value locates the properties. Keys share their prefixes. */
const propertiesKey = 'properties';

/**
 * Checks the tables that the MANIFEST lists. A crash may leave a torn one, which is not listed.
 * @throws `data.corrupt`
 */
export async function requireIntactTables(directory: string): Promise<void> {
  const manifest = await readManifest(directory);
  if (manifest === null) return;
  for (const number of manifest.tables) {
    const file = join(directory, tableName(number));
    const bytes = await sizeIfDamaged(file).catch(async (error: unknown) => {
      if (!isErrno(error, 'ENOENT')) throw error;
      // The process that writes to the database has merged it into another table.
      if (await manifest.hasChanged()) return null;
      const reason = 'this table is missing, although the MANIFEST lists it';
      throw fail('data.corrupt', { file, offset: 0, reason });
    });
    if (bytes === null) continue;
    const reason = 'the metadata at the end of this table has a wrong checksum';
    throw fail('data.corrupt', { file, offset: bytes - footerBytes, reason });
  }
}

/**
 * Returns the table's size if its metaindex or properties block is damaged, and otherwise null. It
 * also returns null for a footer of another kind, which RocksDB judges itself.
 */
async function sizeIfDamaged(path: string): Promise<number | null> {
  const file = await files.open(path, 'read');
  try {
    const [bytes, footer] = [await file.size(), Buffer.alloc(footerBytes)];
    await file.read(footer, 0, footerBytes, Math.max(0, bytes - footerBytes));
    if (footer[0] !== crc32cType || footer.readBigUInt64LE(footerBytes - 8) !== magicNumber)
      return null;
    const metaindex = await readBlock(file, footer.subarray(1), bytes);
    if (metaindex === null) return bytes;
    const key = metaindex.indexOf(propertiesKey);
    const handle = metaindex.subarray(key + propertiesKey.length);
    return key >= 0 && (await readBlock(file, handle, bytes)) === null ? bytes : null;
  } finally {
    await file.close();
  }
}

/** Reads a block with its trailer. Returns null if the block is damaged. */
async function readBlock(
  file: FileHandle,
  handle: Buffer,
  fileBytes: number,
): Promise<Buffer | null> {
  const [offset = Infinity, length = 0] = leadingVarints(handle, 2);
  if (length > maxBlockBytes || offset + length + trailerBytes > fileBytes) return null;
  const block = Buffer.alloc(length + trailerBytes);
  await file.read(block, 0, block.length, offset);
  return crc32c(block.subarray(0, length + 1)) === checksumAt(block, length + 1) ? block : null;
}
