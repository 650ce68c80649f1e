/**
 * Vault's snapshot is its database, `vault.db`, beside the Raft directory. It records the last
 * entry that it has applied, which shows whether the entries that the log lacks are covered.
 */
import { dirname, join } from 'node:path';

import { hasCode } from '../../../core/errors.ts';
import { readFence } from '../../files/fence-text.ts';
import type { FileHandle, FileLayer } from '../../files/file-layer.ts';
import { BoltFile } from './bbolt/bolt-file.ts';
import { openFrozen } from './bbolt/frozen-file.ts';

export function vaultDbPath(directory: string): string {
  return join(dirname(directory), 'vault.db');
}

/** Null if there is no such file, or it does not say. Takes no lock. */
export async function vaultIndex(files: FileLayer, directory: string): Promise<bigint | null> {
  const stored = await vaultSetting(files, directory, 'latest_indexes');
  return stored === null ? null : indexIn(stored);
}

/** Likewise, a value of its bucket `config`. */
export async function vaultSetting(
  files: FileLayer,
  directory: string,
  name: string,
): Promise<Buffer | null> {
  const path = (await readFence(files, vaultDbPath(directory)))?.parked ?? vaultDbPath(directory);
  if ((await files.stat(path))?.kind !== 'file') return null;
  let handle: FileHandle | undefined;
  try {
    handle = await openFrozen(files, path);
    const file = await BoltFile.of(handle, path);
    const bucket = (await file.buckets()).get('config');
    const items = bucket === undefined ? [] : await file.items(bucket);
    return items.find(({ key }) => key === name)?.value ?? null;
  } catch (error) {
    if (hasCode(error, 'data.corrupt')) return null;
    throw error;
  } finally {
    await handle?.close();
  }
}

/** The protobuf message `IndexValue { uint64 term = 1; uint64 index = 2; }`. */
function indexIn(message: Buffer): bigint | null {
  const numbers: bigint[] = [];
  let [value, shift] = [0n, 0n];
  for (const byte of message.subarray(0, 22)) {
    value |= BigInt(byte & 0x7f) << shift;
    shift += 7n;
    if (byte >= 0x80) continue;
    numbers.push(value);
    [value, shift] = [0n, 0n];
  }
  const [termTag, , indexTag, index = null] = numbers;
  return termTag === 0x08n && indexTag === 0x10n ? index : null;
}
