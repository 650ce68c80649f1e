/**
 * A later RocksDB that opens the database with its defaults writes tables that version 6.17 takes
 * for damaged. A table's footer has no checksum, so it does not tell that from a flipped bit. The
 * evidence is the OPTIONS file, which RocksDB writes at each opening.
 */
import { join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import { readWhole } from '../../files/durable-files.ts';
import { nodeFileLayer as files } from '../../files/node-file-layer.ts';

/** The file has about 7 KB for each column family. */
const maxOptionsBytes = 16 * 1024 * 1024;
/** The checksum's type, two block handles, the format's version (u32), and a magic number (u64). */
export const footerBytes = 53;
const newest = { checksum: 3, version: 5 };

const newerFooter = /^ +(format_version=([6-9]|\d\d)|checksum=kXXH3)$/m;
const newerCodec = /^ +(bottommost_)?compression=k(LZ4|ZSTD|Zlib|BZip2)\w*$/m;

/** @throws `format.newer` */
export async function refuseNewerTables(directory: string): Promise<void> {
  const names = await files.list(directory);
  for (const name of names.filter((one) => /^OPTIONS-\d+$/.test(one))) {
    const text = String(await readWhole(files, join(directory, name), maxOptionsBytes));
    const codec = newerCodec.exec(text);
    const found = (codec ?? newerFooter.exec(text))?.[0].trim();
    if (found === undefined) continue;
    for (const table of names.filter((one) => one.endsWith('.sst'))) {
      if (codec === null && !(await hasNewerFooter(join(directory, table)))) continue;
      const known = 'the tables of RocksDB 6.17, with Snappy or no compression';
      throw fail('format.newer', { file: directory, found: `"${found}" of RocksDB`, known });
    }
  }
}

async function hasNewerFooter(path: string): Promise<boolean> {
  const file = await files.open(path, 'read');
  try {
    const footer = Buffer.alloc(footerBytes);
    await file.read(footer, 0, footerBytes, Math.max(0, (await file.size()) - footerBytes));
    return footer.readUInt8(0) > newest.checksum || footer.readUInt32LE(41) > newest.version;
  } finally {
    await file.close();
  }
}
