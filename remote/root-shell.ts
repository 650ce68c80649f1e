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

/** A question that nothing follows for this long waits for an answer. */
const questionMs = 3_000;

/** Other words may ask for an approval on a phone. */
const approvalMs = 120_000;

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
  // `ssh` refuses a URL with an IPv6 address, so it gets the parts.
  const [, login = destination, port] = /^ssh:\/\/(.*?)(?::(\d+))?$/.exec(destination) ?? [];
  const plain = login.replace(/\[([\da-f:.]+)\]$/i, '$1');
  if (!/^(\w([\w.@-]|\\\w)*@)?[\w:][\w.:-]*$/.test(plain)) {
    const reason = `${JSON.stringify(destination)} is not an SSH destination such as admin@vault-1`;
    throw fail('usage.invalid', { reason });
  }
  const options = [...sshOptions, ...(port === undefined ? [] : ['-p', port])];
  return ['ssh', '-T', ...options, '--', plain, command.map(quoted).join(' ')];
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
  let isLoggedIn = false;
  let isRoot = false;
  let unanswered: NodeJS.Timeout | undefined;
  // sudo-rs puts our prompt in brackets before that of PAM, which may ask for something else.
  const prompt = new RegExp(
    String.raw`(?<!\[sudo: )${mark}-prompt$|${mark}-prompt\] [^\n]*Password[^\n]*: ?$`,
  );
  let noPassword: string | null = null;

  function passes(name: string): boolean {
    const [, rest] = said.split(`${mark}-${name}`);
    said = rest ?? said;
    return rest !== undefined;
  }

  async function answerPrompt(): Promise<void> {
    said = '';
    if (noPassword !== null) return;
    try {
      const text = await password(destination, prompts++);
      if (!isRoot) child.stdin.write(`${text}\n`);
    } catch (error) {
      giveUp(messageOf(error));
    }
  }

  function giveUp(reason: string): void {
    noPassword ??= reason;
    child.stdin.end();
  }

  function awaitMore(): void {
    const words = oneLine(said.replaceAll(`[sudo: ${mark}-prompt]`, '').trim()).slice(-300);
    const reason = `sudo asks "${words}", and only a password can be answered; log in as root, or let this user run sudo without that question`;
    unanswered = setTimeout(
      giveUp,
      /[:?>\]] *$/.test(said) ? questionMs : approvalMs,
      reason,
    ).unref();
  }

  child.stdin.on('error', () => {});
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    said = `${said.slice(-keptCharacters)}${text}`;
    if (isRoot) return;
    clearTimeout(unanswered);
    isLoggedIn ||= passes('login\n');
    isRoot = passes('root\n');
    if (isRoot) input.pipe(child.stdin);
    else if (prompt.test(said)) void answerPrompt();
    else if (isLoggedIn && said.trim() !== '') awaitMore();
  });
  child.on('close', () => clearTimeout(unanswered));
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
  if (/is not allowed to execute|I'm afraid I can't/.test(said))
    return 'sudo does not let this user run sh';
  return oneLine(said.trim()).slice(-1_000) || 'the connection was lost';
}
