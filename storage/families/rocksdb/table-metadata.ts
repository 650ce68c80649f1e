/**
 * When RocksDB 6.17 opens a database, it parses the metaindex and the properties of its tables
 * without verifying their checksums. A flipped bit there can abort the whole process, with all its
 * replicas, so those two blocks are verified first (FAM-11).
 */
import { join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import { leadingVarints } from '../../braft-payloads/protobuf.ts';
import { crc32c } from '../../bulk/native-packages.ts';
import { isErrno } from '../../files/durable-files.ts';
import type { FileHandle } from '../../files/file-layer.ts';
import { nodeFileLayer as files } from '../../files/node-file-layer.ts';
import { namedManifest } from './lost-manifest.ts';
import { footerBytes } from './newer-tables.ts';
import { checksumAt, walkLog } from './record-log.ts';

const magicNumber = 0x88e241b785f4cff7n;
const crc32cType = 1;
/** Follows each block: its compression (u8), and the checksum of both (u32). */
const trailerBytes = 5;
/** Each of the two blocks has about 1 KB at most. */
const maxBlockBytes = 1 << 20;
/** An edit has about 100 bytes for each table. The rest of a longer one is not searched. */
const maxEditBytes = 16 << 20;
/** In a manifest, it is followed by the table's level, number and size. */
const newTableTag = 103;
/** The end of the key whose value locates the properties. Keys share their prefixes. */
const propertiesKey = 'properties';

/** @throws `data.corrupt` */
export async function requireIntactTables(directory: string): Promise<void> {
  const names = await files.list(directory);
  for (const name of names.filter((one) => /^\d+\.sst$/.test(one))) {
    const file = join(directory, name);
    const bytes = await sizeIfDamaged(file).catch((error: unknown) => {
      // The process that writes to the database has merged it into another table.
      if (isErrno(error, 'ENOENT')) return null;
      throw error;
    });
    // A crash may leave a torn table, which no manifest lists.
    if (bytes === null || !(await isListed(directory, { number: parseInt(name, 10), bytes })))
      continue;
    const reason = 'the metadata at the end of this table has a wrong checksum';
    throw fail('data.corrupt', { file, offset: bytes - footerBytes, reason });
  }
}

/** Null also for a footer of another kind, which RocksDB judges itself. */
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

/** Null if it is damaged. @param handle begins with the block's offset and length */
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

/** False without a manifest, which RocksDB reports itself. */
async function isListed(
  directory: string,
  table: { number: number; bytes: number },
): Promise<boolean> {
  const manifest = await namedManifest(directory);
  if (manifest === null || !(await files.list(directory)).includes(manifest)) return false;
  let isFound = false;
  const search = (edit: Buffer): void => {
    for (let at = edit.indexOf(newTableTag); at >= 0; at = edit.indexOf(newTableTag, at + 1)) {
      const [, number, bytes] = leadingVarints(edit.subarray(at + 1), 3);
      isFound ||= number === table.number && bytes === table.bytes;
    }
  };
  await walkLog(join(directory, manifest), search, maxEditBytes);
  return isFound;
}
