/** Files that are not in the page cache. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { fetchedBytes } from '../../storage/os/disk-reads.ts';

export function evict(path: string): void {
  execFileSync('sh', ['-c', 'sync "$0" && dd if="$0" iflag=nocache count=0 status=none', path]);
}

/** False for a file system in memory, and for a kernel that does not count a process's reads. */
export function canBeCold(): boolean {
  const directory = mkdtempSync(join(tmpdir(), 'quorumshift-cold-'));
  const path = join(directory, 'file');
  writeFileSync(path, Buffer.alloc(65_536, 1));
  evict(path);
  const before = fetchedBytes();
  readFileSync(path);
  rmSync(directory, { recursive: true });
  return fetchedBytes() > before;
}
