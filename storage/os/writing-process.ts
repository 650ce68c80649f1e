/** Which other process has a file open for writing, whether or not it takes locks. */
import { readdir, readFile, stat } from 'node:fs/promises';

import { isErrno } from '../files/durable-files.ts';
import { isOpenForWriting } from './file-leases.ts';
import { programOf } from './process-info.ts';

/** The bits of a descriptor's flags that say how it was opened; 0 is for reading (<fcntl.h>). */
const accessModes = 0o3;

/**
 * Names the process, or returns null if no other process has the file open for writing, or if the
 * kernel cannot tell (it has no leases for this file system, or not for this user).
 */
export async function writerOf(path: string): Promise<string | null> {
  try {
    if (!(await isOpenForWriting(path))) return null;
  } catch (error) {
    if (['EINVAL', 'EACCES', 'ENOENT'].some((code) => isErrno(error, code))) return null;
    throw error;
  }
  const { dev, ino } = await stat(path);
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name)).map(Number)) {
    if (!(await writes(pid, { dev, ino }))) continue;
    return pid === process.pid ? null : `pid ${pid} (${programOf(pid)})`;
  }
  return `a process that cannot be inspected (run "fuser -v ${path}" as root to find it)`;
}

async function writes(pid: number, file: { dev: number; ino: number }): Promise<boolean> {
  try {
    for (const descriptor of await readdir(`/proc/${pid}/fd`)) {
      const found = await stat(`/proc/${pid}/fd/${descriptor}`).catch(() => null);
      if (found?.dev !== file.dev || found.ino !== file.ino) continue;
      const info = await readFile(`/proc/${pid}/fdinfo/${descriptor}`, 'utf8');
      const flags = Number.parseInt(/^flags:\s*([0-7]+)$/m.exec(info)?.[1] ?? '0', 8);
      if ((flags & accessModes) !== 0) return true;
    }
  } catch {
    // The process has exited, or may not be inspected.
  }
  return false;
}
