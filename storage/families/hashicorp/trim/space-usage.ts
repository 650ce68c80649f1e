/** Explains a data directory that a trim cannot make small enough. It deletes nothing (SPACE-7). */
import { dirname, join } from 'node:path';

import { bytesText } from '../../../../core/text/amount-text.ts';
import { allocatedBytes } from '../../../files/disk-usage.ts';
import type { FileLayer } from '../../../files/file-layer.ts';
import { boltFilesIn, oldCopies, raftDirectory } from './trim-directory.ts';
import { trimmableBytes } from './trim-files.ts';

const leastListedBytes = 2 ** 20;

/** Lists the parts without their free pages, largest first. @throws `instance.fenced` */
export async function describeUsage(files: FileLayer, directory: string): Promise<string[]> {
  const raft = await raftDirectory(files, directory);
  const { current } = await boltFilesIn(files, directory);
  const [vaultDb, snapshots] = [join(dirname(raft), 'vault.db'), join(raft, 'snapshots')];
  const stored = (await files.list(snapshots).catch(() => [])).map((name) => join(snapshots, name));
  const copies = [...(await oldCopies(files, raft)), ...(await oldCopies(files, vaultDb))];
  const parts: [string, string[]][] = [
    [
      'the retained Raft log: never delete it; lower raft_trailing_logs and raft_snapshot_threshold (in Vault without "raft_"), and the server cuts it at its next snapshot',
      [...current.filter((path) => path.endsWith('/raft.db')), join(raft, 'wal')],
    ],
    [
      `unfinished snapshots: delete ${snapshots}/*.tmp while the server is stopped`,
      stored.filter((path) => path.endsWith('.tmp')),
    ],
    [
      'complete snapshots: keep them, because the server starts from them',
      stored.filter((path) => !path.endsWith('.tmp')),
    ],
    [
      "Vault's data: keep vault.db, and delete secrets or leases through Vault",
      current.filter((path) => path.endsWith('/vault.db')),
    ],
    [
      `old copies (${copies.join(', ')}): delete them only after their migration has ended, as docs/operate/compaction.md describes`,
      copies,
    ],
  ];
  const found: { text: string; bytes: number }[] = [];
  for (const [text, paths] of parts) {
    const boltFiles = paths.filter((path) => current.includes(path));
    const freePages = await trimmableBytes(files, boltFiles).catch(() => 0);
    found.push({ text, bytes: (await allocatedBytes(files, paths)) - freePages });
  }
  return found
    .filter(({ bytes }) => bytes >= leastListedBytes)
    .toSorted((a, b) => b.bytes - a.bytes)
    .map(({ text, bytes }) => `${bytesText(bytes)} in ${text}`);
}
