/**
 * Runs a script as root, through the system's `ssh` or on this machine.
 *
 * sudo reads its password from the same input as the script. Marks on standard error therefore
 * tell which of the two is reading: the password is sent only in answer to sudo's prompt, and the
 * script's input only once the script runs. The marks are random, so that no banner contains one.
 */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { PassThrough, type Readable, type Writable } from 'node:stream';
import { text as readText } from 'node:stream/consumers';

import { fail, messageOf } from '../core/errors.ts';
import { oneLine } from '../core/text/one-line.ts';
import { quoted } from '../core/text/shell-word.ts';

/** Null is this machine. */
export type Destination = string | null;

/** @param refusals how many passwords this sudo has refused @throws Error if there is no other */
export type SudoPassword = (destination: Destination, refusals: number) => Promise<string>;

export interface RootShell {
  readonly input: Writable;
  readonly output: Readable;
  /** Resolves at the end: null after a success, or else the last words. */
  readonly problem: Promise<string | null>;
  /** Another attempt could lock the account. */
  lacksPassword(): boolean;
  kill(): void;
}

/** A user's own `RemoteCommand` and forwardings are meant for logins. The level hides banners. */
const sshOptions = [
  'ConnectTimeout=20',
  'ServerAliveInterval=15',
  'RemoteCommand=none',
  'ClearAllForwardings=yes',
  'LogLevel=ERROR',
].flatMap((option) => ['-o', option]);

const keptCharacters = 4_000;

/** @throws `usage.invalid` for a name that `ssh` or a ProxyCommand could read as anything else */
export function rootCommand(
  destination: Destination,
  script: string,
  mark = 'quorumshift',
): [string, ...string[]] {
  const shell = `sh -ec "echo ${mark}-root >&2; $0"`;
  const asRoot = [
    'cd /',
    `echo ${mark}-login >&2`,
    `if [ "$(id -u)" = 0 ]; then exec ${shell}; fi`,
    `exec env LC_ALL=C sudo -S -p ${mark}-prompt ${shell}`,
  ];
  const command: [string, ...string[]] = ['sh', '-c', asRoot.join('; '), script];
  if (destination === null) return command;
  if (!/^(ssh:\/\/)?(\w[\w.@-]*@)?[\w:][\w.:-]*$/.test(destination)) {
    const reason = `${JSON.stringify(destination)} is not an SSH destination such as admin@vault-1`;
    throw fail('usage.invalid', { reason });
  }
  return ['ssh', '-T', ...sshOptions, '--', destination, command.map(quoted).join(' ')];
}

export function startAsRoot(
  destination: Destination,
  script: string,
  password: SudoPassword,
): RootShell {
  const mark = randomUUID();
  const [program, ...args] = rootCommand(destination, script, mark);
  const child = spawn(program, args);
  const input = new PassThrough();
  /** Since the last mark. */
  let said = '';
  let prompts = 0;
  let isRoot = false;
  let noPassword: string | null = null;

  function passes(name: string): boolean {
    const [, rest] = said.split(`${mark}-${name}`);
    said = rest ?? said;
    return rest !== undefined;
  }

  async function answerPrompt(): Promise<void> {
    try {
      const text = await password(destination, prompts++);
      if (!isRoot) child.stdin.write(`${text}\n`);
    } catch (error) {
      noPassword = messageOf(error);
      child.stdin.end();
    }
  }

  child.stdin.on('error', () => {});
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    said = `${said.slice(-keptCharacters)}${text}`;
    if (isRoot) return;
    passes('login\n');
    isRoot = passes('root\n');
    if (isRoot) input.pipe(child.stdin);
    else if (said.endsWith(`${mark}-prompt`) && passes('prompt')) void answerPrompt();
  });
  const problem = new Promise<string | null>((resolve) => {
    child.on('error', ({ message }) => resolve(message));
    child.on('close', (code) => resolve(code === 0 ? null : (noPassword ?? lastWords(said))));
  });
  const lacksPassword = (): boolean => noPassword !== null;
  return { input, output: child.stdout, problem, lacksPassword, kill: () => void child.kill() };
}

/** `reason` is null after a success. */
export async function toEnd(
  shell: RootShell,
  input?: Buffer,
): Promise<{ output: string; reason: string | null }> {
  shell.input.end(input);
  const [output, reason] = await Promise.all([
    readText(shell.output).catch(() => ''),
    shell.problem,
  ]);
  return { output, reason };
}

function lastWords(said: string): string {
  if (said.includes('must have a tty'))
    return 'sudo has "requiretty", and a terminal would corrupt the upload; add "Defaults:<user> !requiretty" with visudo, or log in as root';
  // That message would quote the whole script.
  if (said.includes('is not allowed to execute')) return 'sudo does not let this user run sh';
  return oneLine(said.trim()).slice(-1_000) || 'the connection was lost';
}
