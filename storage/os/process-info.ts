/** Reads a process's state and program from /proc (proc(5)). */
import { readFileSync, readlinkSync } from 'node:fs';

import { isErrno } from '../files/durable-files.ts';

export interface ProcessStat {
  /** `R`, `S`, …; `Z` when only its exit status is left. */
  readonly state: string;
  readonly parent: number;
  readonly session: number;
  /** Whether it is a thread of the kernel, which holds no files. */
  readonly isOfKernel: boolean;
  /** Ticks since boot: with the pid it names the process. */
  readonly startTicks: string;
}

/** A bit of `flags`, from <linux/sched.h>. */
const PF_KTHREAD = 0x0020_0000;

/** Null when the process has gone. */
export async function processStat(pid: number): Promise<ProcessStat | null> {
  try {
    // Answered from memory. Each hook reads it for every process, while its node is down.
    const text = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The command, in parentheses, may hold anything.
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
    return {
      state: fields[0] ?? '',
      parent: Number(fields[1]),
      session: Number(fields[3]),
      isOfKernel: (Number(fields[6]) & PF_KTHREAD) !== 0,
      startTicks: fields[19] ?? '',
    };
  } catch (error) {
    if (isErrno(error, 'ENOENT') || isErrno(error, 'ESRCH')) return null;
    throw error;
  }
}

/**
 * Names a process in messages: never by its arguments, which may hold a password. Returns the path
 * of its program, only the name if the process may not be inspected, or `ended`.
 */
export function programOf(pid: number): string {
  // proc(5): both are answered from memory, at once.
  try {
    return readlinkSync(`/proc/${pid}/exe`);
  } catch {
    // Another user's process, or a thread of the kernel.
  }
  try {
    return readFileSync(`/proc/${pid}/comm`, 'utf8').trim();
  } catch {
    return 'ended';
  }
}
