/** Searches RocksDB's own logs for damage before RocksDB opens them and drops what follows. */
import { join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import { nodeFileLayer } from '../../files/node-file-layer.ts';
import { namedManifest } from './lost-manifest.ts';
import { damagedLog, walkLog } from './record-log.ts';

/** Tags of a MANIFEST's edits (db/version_edit.h), in the order in which they are written. */
const Tag = { DATABASE_ID: 8193, COMPARATOR: 1, LOG_NUMBER: 2 } as const;

const logName = /^\d+\.log$/;

/**
 * Walks the MANIFEST, and the write-ahead logs that it relies on.
 * @throws `data.corrupt` naming the file and where it is damaged
 */
export async function requireIntactLogs(directory: string): Promise<void> {
  const manifest = await namedManifest(directory);
  const names = await nodeFileLayer.list(directory);
  // RocksDB says what is wrong with the name.
  if (manifest === null || !names.includes(manifest)) return;
  let firstLog = 0n;
  await walkLog(join(directory, manifest), (edit) => {
    firstLog = logNumberOf(edit) ?? firstLog;
  });
  const logs = names.filter((name) => logName.test(name));
  // RocksDB creates a log before it deletes the previous one, and would not miss it.
  if (firstLog > 0n && logs.length === 0) {
    const reason = 'its write-ahead log (*.log) is missing';
    throw fail('data.corrupt', { file: directory, offset: 0, reason });
  }
  let torn: (() => Error) | null = null;
  for (const name of logs.toSorted((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10))) {
    // A crash may have left a log whose data is already in tables, with a torn tail.
    if (BigInt(Number.parseInt(name, 10)) < firstLog) continue;
    const path = join(directory, name);
    const { hasRecords, tornAt } = await walkLog(path);
    if (hasRecords && torn !== null) throw torn();
    if (tornAt !== null) torn ??= () => damagedLog(path, tornAt);
  }
}

/**
 * Call this after a failed write. The partial write must be durable before RocksDB repeats it
 * further on, or a power loss may leave a hole before an intact record (record-log.ts).
 */
export async function syncLogs(directory: string): Promise<void> {
  const names = await nodeFileLayer.list(directory);
  for (const name of names.filter((found) => logName.test(found))) {
    const log = await nodeFileLayer.open(join(directory, name), 'read');
    try {
      await log.sync();
    } finally {
      await log.close();
    }
  }
}

/** The first write-ahead log that counts from this edit on; null where it does not say. */
function logNumberOf(edit: Buffer): bigint | null {
  let at = 0;
  const varint = (): bigint => {
    let value = 0n;
    for (let shift = 0n; at < edit.length; shift += 7n) {
      const byte = edit[at] as number;
      at += 1;
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) break;
    }
    return value;
  };
  while (at < edit.length) {
    const tag = Number(varint());
    if (tag === Tag.LOG_NUMBER) return varint();
    if (tag !== Tag.DATABASE_ID && tag !== Tag.COMPARATOR) return null;
    const length = Number(varint());
    at += length;
  }
  return null;
}
