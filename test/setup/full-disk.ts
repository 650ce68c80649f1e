import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { statfs, writeFile } from 'node:fs/promises';

import { onTestFinished } from 'vitest';

import { isErrno } from '../../storage/files/durable-files.ts';
import { mayMount } from './may-mount.ts';

/** Whether {@link mountImage} works for this file system. */
export function mayFormat(type: string): boolean {
  const script = 'command -v mkfs.$0 && { grep -qw $0 /proc/filesystems || modprobe -n $0; }';
  return (
    mayMount() &&
    existsSync('/dev/loop-control') &&
    spawnSync('sh', ['-c', script, type]).status === 0
  );
}

/** Mounts a new file system of 400 MiB, whose image is `<path>.img`. @param format as `ext4 -m 0` */
export function mountImage(path: string, format: string, options = 'defaults'): void {
  const script = `truncate -s 400M "$0.img"; mkfs.${format} -q "$0.img"; mkdir "$0"; mount -o loop,${options} "$0.img" "$0"`;
  execFileSync('sh', ['-ec', script, path]);
  onTestFinished(() => void execFileSync('umount', [path]));
}

/** Fills a small file system that the test has mounted there, but for this many MiB. */
export async function leaveFree(mountPoint: string, mib: number): Promise<void> {
  const filler = `${mountPoint}/filler`;
  await writeFile(filler, '');
  const { bavail, bsize } = await statfs(mountPoint);
  const bytes = bavail * bsize - mib * 2 ** 20;
  if (spawnSync('fallocate', [`--length=${bytes}`, filler]).status === 0) return;
  // A running writer has taken some of that space since. Unlike fallocate, a write takes the rest.
  try {
    writeFileSync(filler, Buffer.alloc(bytes));
  } catch (error) {
    if (!isErrno(error, 'ENOSPC')) throw error;
  }
}
