/**
 * The ledger of a replica's hooks. It records the process session of the last hook, and is written
 * before the hook can do anything (OPS-7). A restarted agent can therefore tell whether that hook
 * is still running.
 *
 * A session is identified by its first process: pid, start time and boot. The kernel does not reuse
 * the session id while any of its processes is alive, whatever groups they form.
 */
import { readdir, readFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

import { fail, hasCode } from '../../core/errors.ts';
import { isErrno, readWhole, writeDurably } from '../../storage/files/durable-files.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { refuseNewerFormat } from '../../storage/files/format-name.ts';
import { processStat } from '../../storage/os/process-info.ts';

/** The stored form. `gone` is set once the whole session is known to have ended. */
export interface HookLedger {
  readonly format: 'quorumshift-hooks/1';
  readonly hook: string;
  readonly replica: string;
  /** The pid of the first process, which is also the session id. */
  readonly pid: number;
  /** Ticks since boot, as in /proc/<pid>/stat. */
  readonly startTicks: string;
  readonly bootId: string;
  readonly gone: boolean;
}

const maxLedgerBytes = 64 * 1024;

/** The interval between scans of /proc while waiting. A scan takes about a millisecond. */
const pollMs = 20;

/** From SIGTERM to SIGKILL: time for a script to clean up. */
export const defaultGraceMs = 5000;

export async function readLedger(files: FileLayer, path: string): Promise<HookLedger | null> {
  const bytes = await readWhole(files, path, maxLedgerBytes);
  if (bytes === null) return null;
  try {
    // Only writeLedger writes the file, and always in full, so its shape can be trusted.
    const ledger = JSON.parse(bytes.toString('utf8')) as HookLedger;
    refuseNewerFormat(path, ledger, 'quorumshift-hooks/1');
    if (ledger.format === 'quorumshift-hooks/1') return ledger;
  } catch (cause) {
    if (hasCode(cause, 'format.newer')) throw cause;
    throw fail('data.corrupt', { file: path, offset: 0, reason: 'it is not JSON' }, { cause });
  }
  throw fail('data.corrupt', { file: path, offset: 0, reason: 'its format is unknown' });
}

export async function writeLedger(
  files: FileLayer,
  path: string,
  ledger: HookLedger,
): Promise<void> {
  await writeDurably(files, path, Buffer.from(`${JSON.stringify(ledger)}\n`));
}

/** Identifies a process that has just started; null if it has already exited. */
export async function identify(
  pid: number,
): Promise<Pick<HookLedger, 'pid' | 'startTicks' | 'bootId'> | null> {
  const found = await processStat(pid);
  return found && { pid, startTicks: found.startTicks, bootId: await readBootId() };
}

/** The session's live processes. There are none after a reboot, or if its id has been reused. */
export async function livingProcesses(ledger: HookLedger): Promise<number[]> {
  if (ledger.gone || ledger.bootId !== (await readBootId())) return [];
  const first = await processStat(ledger.pid);
  if (first !== null && first.startTicks !== ledger.startTicks) return [];
  const living: number[] = [];
  for (const name of await readdir('/proc')) {
    if (!/^\d+$/.test(name)) continue;
    const found = await processStat(Number(name));
    if (found?.session === ledger.pid && !'ZX'.includes(found.state)) living.push(Number(name));
  }
  return living;
}

/**
 * `left`: the command has exited, and processes that it started still run. For the start hook that
 * is `ended`, because what it leaves behind is the node. Processes of any other hook could still
 * act on the replica.
 */
export async function hookState(ledger: HookLedger): Promise<'running' | 'left' | 'ended'> {
  const living = await livingProcesses(ledger);
  if (living.includes(ledger.pid)) return 'running';
  return living.length === 0 || ledger.hook === 'start' ? 'ended' : 'left';
}

/**
 * Waits for the session to end, and returns whether it did so within `timeoutMs`.
 * @throws the signal's reason
 */
export function waitUntilGone(
  ledger: HookLedger,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<boolean> {
  return waitWhile(async () => (await livingProcesses(ledger)).length > 0, timeoutMs, signal);
}

/** Returns whether `holds` became false within `timeoutMs`. @throws the signal's reason */
export async function waitWhile(
  holds: () => Promise<boolean>,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<boolean> {
  const until = performance.now() + timeoutMs;
  while (await holds()) {
    signal?.throwIfAborted();
    if (performance.now() >= until) return false;
    await delay(pollMs);
  }
  return true;
}

/**
 * Sends SIGTERM to the session, then SIGKILL after the grace period. Resolves when all are gone.
 */
export async function killSession(ledger: HookLedger, graceMs = defaultGraceMs): Promise<void> {
  signalAll(await livingProcesses(ledger), 'SIGTERM');
  if (await waitUntilGone(ledger, graceMs)) return;
  // Repeat, because a process may have started another in the meantime.
  do signalAll(await livingProcesses(ledger), 'SIGKILL');
  while (!(await waitUntilGone(ledger, pollMs)));
}

function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch (error) {
      if (!isErrno(error, 'ESRCH')) throw error;
    }
  }
}

async function readBootId(): Promise<string> {
  return (await readFile('/proc/sys/kernel/random/boot_id', 'utf8')).trim();
}
