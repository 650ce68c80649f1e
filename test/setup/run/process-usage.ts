/** What this process and its descendants use, from the fields of proc_pid_stat(5). */
import { readdirSync, readFileSync } from 'node:fs';

/** USER_HZ, which is the same on every architecture that Node supports. */
const ticksPerSecond = 100;

export interface Usage {
  /** Includes the descendants that have ended, if their parents waited for them. */
  readonly cpuSeconds: number;
  readonly residentMiB: number;
}

export function usageOfTree(pid: number = process.pid): Usage {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The name before the parenthesis may have spaces. The times are fields 14 to 17.
    const times = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 16);
    const kibibytes = /^VmRSS:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
    let cpuSeconds = times.reduce((sum, ticks) => sum + Number(ticks), 0) / ticksPerSecond;
    let residentMiB = Number(kibibytes ?? 0) / 1024;
    for (const child of childrenOf(pid).map((one) => usageOfTree(one))) {
      cpuSeconds += child.cpuSeconds;
      residentMiB += child.residentMiB;
    }
    return { cpuSeconds, residentMiB };
  } catch {
    // It has ended meanwhile.
    return { cpuSeconds: 0, residentMiB: 0 };
  }
}

function childrenOf(pid: number): number[] {
  return readdirSync(`/proc/${pid}/task`)
    .flatMap((thread) => readFileSync(`/proc/${pid}/task/${thread}/children`, 'utf8').split(' '))
    .filter((child) => child !== '')
    .map(Number);
}
