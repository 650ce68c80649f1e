/** Runs other programs. Hooks use only the function that waits for a process to end. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';

import { messageOf } from '../../core/errors.ts';

/**
 * Runs a system tool, such as `tar`, without a shell, and returns its output. Unlike
 * {@link runCommand}, it does not end the command's children.
 */
export const runTool = promisify(execFile);

export interface Command {
  readonly exec: readonly string[];
  readonly timeoutMs: number;
  /** The command's environment; by default that of this process. */
  readonly env?: Readonly<Record<string, string>>;
  readonly input?: string;
  /** Aborting this signal kills the command. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Reads the standard output to its end, and kills a command that prints more. If this limit is
   * absent, the standard output is discarded, and the command's children are killed when it exits.
   */
  readonly maxOutputBytes?: number;
}

const shownCharacters = 400;

/** Enough for the lines that say why a command failed. */
const keptCharacters = 4096;

/** The command has ended by itself, but not with exit code 0. */
export class CommandFailed extends Error {
  readonly code: number | null;
  /**
   * The end of the command's standard error. The standard output is never shown, because it may
   * hold a secret.
   */
  readonly said: string;
  /** A longer end of the standard error. */
  readonly stderr: string;
  /** The program and how the program has ended, without any output. */
  readonly ending: string;

  constructor(child: ChildProcess, stderr: string) {
    const ending = `${child.spawnfile}: ${exitText(child)}`;
    const said = stderr.trim().slice(-shownCharacters);
    super(said === '' ? ending : `${ending}: ${said}`);
    this.code = child.exitCode;
    this.said = said;
    this.stderr = stderr;
    this.ending = ending;
  }
}

export class CommandTimedOut extends Error {}

/**
 * Runs a command within its time limit, and returns its standard output. Its failure quotes its
 * standard error, so an operator's command goes through private-output.ts.
 * @throws CommandFailed, CommandTimedOut, Error
 */
export async function runCommand(command: Command): Promise<string> {
  const { exec, timeoutMs, env, input, maxOutputBytes = 0 } = command;
  const [program = '', ...args] = exec;
  const isRead = maxOutputBytes > 0;
  const child = spawn(program, args, {
    // A process group of its own, so that its children are killed with it.
    detached: true,
    env,
    stdio: [input === undefined ? 'ignore' : 'pipe', isRead ? 'pipe' : 'ignore', 'pipe'],
  });
  await once(child, 'spawn').catch((cause: unknown) => {
    throw new Error(`${program} cannot be started: ${messageOf(cause)}`, { cause });
  });
  const overflow = new AbortController();
  const printed: Buffer[] = [];
  let [bytes, stderr] = [0, ''];
  child.stdout?.on('data', (piece: Buffer) => {
    bytes += piece.length;
    if (bytes > maxOutputBytes) overflow.abort();
    else printed.push(piece);
  });
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-keptCharacters);
  });
  // A command need not read its input.
  child.stdin?.on('error', () => {}).end(input);
  const event = isRead ? 'close' : 'exit';
  const signal = AbortSignal.any([overflow.signal, command.signal ?? []].flat());
  const interrupted = await endOrInterrupt(child, { event, timeoutMs, signal });
  if (interrupted !== null || !isRead) killGroup(child);
  if (interrupted !== null) {
    for (const stream of child.stdio) stream?.destroy();
    command.signal?.throwIfAborted();
    throw interrupted === 'aborted'
      ? new Error(`${program} printed more than ${maxOutputBytes} bytes`)
      : new CommandTimedOut(`${program} ran longer than ${timeoutMs / 1000} s and was killed`);
  }
  if (child.exitCode === 0) return Buffer.concat(printed).toString('utf8');
  throw new CommandFailed(child, stderr);
}

/** Waits for a process, and returns null when it has ended. Otherwise the caller must kill it. */
export async function endOrInterrupt(
  child: ChildProcess,
  until: {
    /** `close` also waits for the end of the process's output. */
    readonly event: 'exit' | 'close';
    readonly timeoutMs: number;
    readonly signal: AbortSignal | undefined;
  },
): Promise<'timed out' | 'aborted' | null> {
  const { event, timeoutMs, signal } = until;
  if (child.exitCode !== null || child.signalCode !== null) return null;
  return new Promise((resolve) => {
    const timer = setTimeout(() => end('timed out'), timeoutMs);
    const abort = () => end('aborted');
    const exit = () => end(null);
    const end = (how: 'timed out' | 'aborted' | null) => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', abort);
      child.off(event, exit);
      resolve(how);
    };
    child.once(event, exit);
    signal?.addEventListener('abort', abort);
    if (signal?.aborted === true) abort();
  });
}

export function exitText({ exitCode, signalCode }: ChildProcess): string {
  return signalCode === null ? `exit code ${exitCode}` : `ended by ${signalCode}`;
}

function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL');
  } catch {
    // The group's processes have exited, or belong to another user.
  }
}
