import { execFileSync } from 'node:child_process';
import { statfs, writeFile } from 'node:fs/promises';

/** Fills a small file system that the test has mounted there, but for this many MiB. */
export async function leaveFree(mountPoint: string, mib: number): Promise<void> {
  await writeFile(`${mountPoint}/filler`, '');
  const { bavail, bsize } = await statfs(mountPoint);
  execFileSync('fallocate', [`--length=${bavail * bsize - mib * 2 ** 20}`, `${mountPoint}/filler`]);
}
