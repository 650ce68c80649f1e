/** Which descriptors of this process, of any thread or library, are open for a file. */
import { readdirSync, statSync, type BigIntStats } from 'node:fs';

/** It blocks for some microseconds for each descriptor of the process. */
export function descriptorsOf({ dev, ino }: BigIntStats): number[] {
  const isSame = (name: string) => {
    // It may have been closed since it was listed.
    const found = statSync(`/proc/self/fd/${name}`, { bigint: true, throwIfNoEntry: false });
    return found?.dev === dev && found.ino === ino;
  };
  return readdirSync('/proc/self/fd').filter(isSame).map(Number);
}
