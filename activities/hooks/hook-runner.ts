/**
 * Runs an operator's commands, one at a time for each replica (OPS-7).
 *
 * The command starts as a gate: a shell in a session of its own that waits for a line, and only
 * then becomes the command. The ledger is durable before the line is sent. If the agent dies in
 * between, the gate reads end-of-file and exits, so an unrecorded command never runs.
 *
 * The command prints to files beside the ledger. A pipe would lose its reader if the agent died,
 * and the command would be killed at its next line. `hook-output.ts` keeps the files short.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { fail, type QuorumshiftError } from '../../core/errors.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { failureText, type OutputTerms } from '../../storage/os/private-output.ts';
import { endOrInterrupt, exitText } from '../../storage/os/run-command.ts';
import { commandEnvironment } from './command-environment.ts';
import {
  hookState,
  identify,
  killSession,
  livingProcesses,
  readLedger,
  waitWhile,
  writeLedger,
  type HookLedger,
} from './hook-ledger.ts';
import { keptShort, leaveOutput, openOutput, readTail, type HookOutput } from './hook-output.ts';

export interface HookRun {
  /** `stop`, `repoint`, `replace`, `start` or `probe`. */
  readonly hook: string;
  readonly replica: string;
  readonly command: string;
  readonly args: readonly string[];
  /**
   * Variables that are added to the few that every command gets. The agent's other variables may
   * hold secrets.
   */
  readonly env: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
  readonly ledgerPath: string;
  readonly output: OutputTerms;
  readonly files: FileLayer;
  /** Ends the command as a time-out does. */
  readonly signal?: AbortSignal;
  /**
   * Runs the launch: check, spawn, record, open the gate. A step passes its guard, so that a late
   * attempt launches nothing and two attempts do not launch at once (OPS-5).
   */
  readonly guard?: <T>(launch: () => Promise<T>) => Promise<T>;
  /** The time between SIGTERM and SIGKILL. */
  readonly graceMs?: number;
}

export interface HookResult {
  readonly durationMs: number;
}

export interface PreviousHook {
  readonly files: FileLayer;
  readonly ledgerPath: string;
}

const gateScript = 'read go && exec "$@"';

/**
 * Runs the command to completion. A process that the command leaves behind in its session is not
 * killed. Such a process prevents the next hook from starting, unless the command is the start
 * hook.
 * @throws `hook.still-running`, `hook.failed` (exit code, signal or time-out); the signal's reason
 */
export async function runHook(run: HookRun): Promise<HookResult> {
  const guard = run.guard ?? ((launch) => launch());
  const output = await openOutput(run.ledgerPath);
  try {
    run.signal?.throwIfAborted();
    const { child, ledger } = await guard(() => launchHook(run, output));
    const begun = performance.now();
    const ended = await keptShort(output, () => waitForEnd(run, child, ledger));
    const printed = {
      stdout: await readTail(output.stdout),
      stderr: await readTail(output.stderr),
    };
    const hasLeftNode = run.hook === 'start' && (await livingProcesses(ledger)).length > 0;
    if (hasLeftNode) await leaveOutput(run.ledgerPath);
    // The next hook, such as that of a rollback, empties the files beside the ledger.
    if (ended !== null) throw failed(run, (await failureText(ended, printed, run.output)).message);
    return { durationMs: performance.now() - begun };
  } finally {
    await output.stdout.close();
    await output.stderr.close();
  }
}

/**
 * Waits for a hook that an earlier agent launched, and returns whether it ended within `timeoutMs`.
 * @throws the signal's reason, so that an agent that must exit does not wait for leftover processes
 */
export async function waitForPreviousHook(
  previous: PreviousHook & {
    readonly timeoutMs: number;
    /** A shorter limit if only processes that the hook left behind are running. */
    readonly leftTimeoutMs?: number;
    readonly signal?: AbortSignal;
  },
): Promise<boolean> {
  const { timeoutMs, leftTimeoutMs = timeoutMs, signal } = previous;
  const ledger = await readLedger(previous.files, previous.ledgerPath);
  if (ledger === null) return true;
  const limitMs = (await hookState(ledger)) === 'left' ? leftTimeoutMs : timeoutMs;
  const isBlocking = async () => (await hookState(ledger)) !== 'ended';
  return waitWhile(isBlocking, Math.min(limitMs, timeoutMs), signal);
}

/** Kills the remaining processes of the previous hook, and returns once they are gone. */
export async function killPreviousHook(
  previous: PreviousHook & { readonly graceMs?: number },
): Promise<void> {
  const ledger = await readLedger(previous.files, previous.ledgerPath);
  if (ledger !== null) await killSession(ledger, previous.graceMs);
}

interface Launched {
  readonly child: ChildProcess;
  readonly ledger: HookLedger;
}

async function launchHook(run: HookRun, output: HookOutput): Promise<Launched> {
  const { hook, replica, files, ledgerPath } = run;
  const previous = await readLedger(files, ledgerPath);
  if (previous !== null) await requireGone(run, previous);
  // Truncate only now, because until now the files belonged to the hook that was still running.
  for (const file of [output.stdout, output.stderr]) await file.truncate(0);
  const child = spawnGate(run, output);
  await started(run, child);
  try {
    const identity = await identify(child.pid ?? -1);
    if (identity === null) throw failed(run, 'it exited before it started');
    const ledger = {
      format: 'quorumshift-hooks/1',
      hook,
      replica,
      ...identity,
      gone: false,
    } as const;
    await writeLedger(files, ledgerPath, ledger);
    child.stdin?.end('go\n');
    return { child, ledger };
  } catch (error) {
    child.stdin?.destroy();
    throw error;
  }
}

async function requireGone(run: HookRun, previous: HookLedger): Promise<void> {
  if ((await hookState(previous)) === 'ended') return;
  throw fail('hook.still-running', { hook: run.hook, replica: run.replica, group: previous.pid });
}

function spawnGate({ command, args, env }: HookRun, output: HookOutput): ChildProcess {
  const child = spawn('/bin/sh', ['-c', gateScript, 'sh', command, ...args], {
    detached: true,
    env: commandEnvironment(env),
    stdio: ['pipe', output.stdout.fd, output.stderr.fd],
  });
  // A command that exits without reading its input has not failed.
  child.stdin?.on('error', () => {});
  return child;
}

async function started(run: HookRun, child: ChildProcess): Promise<void> {
  try {
    await once(child, 'spawn');
  } catch (cause) {
    throw fail(
      'hook.failed',
      { hook: run.hook, replica: run.replica, actual: `it cannot be started: ${String(cause)}` },
      { cause },
    );
  }
}

/** Why the command failed, or null. If its session is empty, the ledger records the end. */
async function waitForEnd(
  run: HookRun,
  child: ChildProcess,
  ledger: HookLedger,
): Promise<string | null> {
  const { timeoutMs, signal } = run;
  const interrupted = await endOrInterrupt(child, { event: 'exit', timeoutMs, signal });
  if (interrupted !== null) await killSession(ledger, run.graceMs);
  if ((await livingProcesses(ledger)).length === 0) {
    await writeLedger(run.files, run.ledgerPath, { ...ledger, gone: true });
  }
  if (interrupted === 'aborted') run.signal?.throwIfAborted();
  if (interrupted !== null) return `it ran longer than ${run.timeoutMs} ms and was killed`;
  return child.exitCode === 0 ? null : exitText(child);
}

function failed({ hook, replica }: HookRun, actual: string): QuorumshiftError {
  return fail('hook.failed', { hook, replica, actual });
}
