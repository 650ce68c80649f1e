/**
 * The mount points that this process sees. A bind mount has its file system's device number, so
 * that only the kernel's list distinguishes it from a directory.
 */
import { readFile, realpath } from 'node:fs/promises';

import { isErrno } from '../files/durable-files.ts';

/** Whether something is mounted at `path`; false if the path does not exist. */
export async function isMountPoint(path: string): Promise<boolean> {
  try {
    const real = await realpath(path);
    return mountPointsOf(await readFile('/proc/self/mountinfo', 'utf8')).has(real);
  } catch (error) {
    if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return false;
    throw error;
  }
}

/**
 * The fifth field of each line of proc_pid_mountinfo(5), where blanks, tabs, line ends and
 * backslashes stand as octal numbers.
 */
export function mountPointsOf(mountinfo: string): ReadonlySet<string> {
  const points = mountinfo.split('\n').flatMap((line) => line.split(' ')[4] ?? []);
  return new Set(points.map(unescaped));
}

function unescaped(field: string): string {
  return field.replaceAll(/\\([0-7]{3})/g, (_, octal: string) =>
    String.fromCharCode(Number.parseInt(octal, 8)),
  );
}
