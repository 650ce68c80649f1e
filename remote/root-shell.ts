/**
 * Runs a script as root, through the system's `ssh` or on this machine.
 *
 * sudo reads its password from the same input as the script. Marks on standard error therefore
 * tell which of the two is reading: the password is sent only in answer to sudo's prompt, and the
 * script's input only once the script runs. The marks are random, so that no banner contains one.
 * A session recorder moves them to standard output, which then counts as both streams.
 */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import type { Socket } from 'node:net';
import { PassThrough, type Readable, type Writable } from 'node:stream';
import { text as readText } from 'node:stream/consumers';

import { StringDecoder } from 'node:string_decoder';
import { fail, messageOf } from '../core/errors.ts';
import type { Log } from '../core/log.ts';
import { oneLine } from '../core/text/one-line.ts';
import { quoted } from '../core/text/shell-word.ts';
import { runTool } from '../storage/os/run-command.ts';
import { stepMark } from './machine-scripts.ts';
import { isPrompting } from './ssh-prompt.ts';
import { shellSteps, Wait, type Step } from './waits.ts';

/** Null is this machine. */
export type Destination = string | null;

/** @param refusals how many passwords this sudo has refused @throws Error if there is no other */
export type SudoPassword = (destination: Destination, refusals: number) => Promise<string>;

export interface RootShell {
  readonly input: Writable;
  readonly output: Readable;
  /** Resolves at the end: null after a success, or else the last words. */
  readonly problem: Promise<string | null>;
  /** How it has ended: its last output and its exit status. */
  ending(): string;
  /** The machine has reported an exit status, so the connection was not lost. */
  hasExited(): boolean;
  /** Another attempt could lock the account. */
  lacksPassword(): boolean;
  /** Resolves once the machine has run something. */
  readonly loggedIn: Promise<undefined>;
  /** The connection was refused, so that no login was tried. */
  isTurnedAway(): boolean;
  /** It was given up before the machine had run anything. */
  isStuckInLogin(): boolean;
  /** It ends with the script, unless the caller ends it earlier. */
  readonly wait: Wait;
  kill(): void;
}

export interface ShellOptions {
  /** What the script does first. It announces any later step with `stepMark`. */
  readonly step?: Step;
  readonly say?: Log;
  /** Does not use the user's `ControlMaster`. */
  readonly isUnshared?: boolean;
  /** Uses the master at this socket instead. */
  readonly socket?: string | undefined;
  /** Becomes that master, and runs no script. It keeps no process from exiting. */
  readonly isMaster?: boolean;
}

/**
 * A user's own `RemoteCommand` and forwardings are meant for logins. The level hides banners.
 * `ConnectTimeout` would also limit the login to a jump host, so only `shellSteps.login` does.
 */
const sshOptions = [
  'ServerAliveInterval=15',
  'RemoteCommand=none',
  'ClearAllForwardings=yes',
  'LogLevel=ERROR',
].flatMap((option) => ['-o', option]);

/** The status of `ssh` itself. */
const sshFailure = 255;

const keptCharacters = 4_000;
const pieceBytes = 65_536;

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

/** Tells whether a `ControlMaster` runs for the destination. It sends nothing to the machine. */
export async function hasMaster(destination: Destination): Promise<boolean> {
  if (destination === null) return false;
  const [ssh, ...args] = rootCommand(destination, 'true');
  return runTool(ssh, ['-O', 'check', ...args], { timeout: 10_000 }).then(
    () => true,
    ({ killed }: { killed?: boolean }) => killed === true,
  );
}

/** Tells whether the user's own `ControlMaster` runs, or would stay after the first login. */
export async function sharesItself(destination: string): Promise<boolean> {
  const [ssh, ...args] = rootCommand(destination, 'true');
  const { stdout } = await runTool(ssh, ['-G', ...args], { timeout: 10_000 }).catch(() => ({
    stdout: '',
  }));
  // With `yes` or `ask`, each `ssh` tries to become a master, and uses none that runs.
  if (!/^controlpath /m.test(stdout) || /^controlmaster (true|ask)$/m.test(stdout)) return false;
  return !/^(controlmaster false|controlpersist no)$/m.test(stdout) || hasMaster(destination);
}

function commandFor(
  destination: Destination,
  { script, mark }: { readonly script: string; readonly mark: string },
  { isUnshared = false, socket, isMaster = false }: ShellOptions,
): [string, ...string[]] {
  const [program, ...args] = rootCommand(destination, script, mark);
  if (destination === null) return [program, ...args];
  if (socket === undefined) return [program, ...(isUnshared ? ['-S', 'none'] : []), ...args];
  const role = ['-o', `ControlMaster=${isMaster ? 'yes' : 'no'}`, '-o', 'ControlPersist=no'];
  const waits = `sh -c 'echo ${mark}-login >&2; exec cat >/dev/null'`;
  return [program, '-S', socket, ...role, ...(isMaster ? [...args.slice(0, -1), waits] : args)];
}

export function startAsRoot(
  destination: Destination,
  script: string,
  password: SudoPassword,
  options: ShellOptions = {},
): RootShell {
  const { step = shellSteps.inspect, say = () => {}, isMaster = false } = options;
  const mark = randomUUID();
  const [program, ...args] = commandFor(destination, { script, mark }, options);
  const child = spawn(program, args);
  const input = new PassThrough();
  /** Since the last mark. */
  let said = '';
  /** The end of standard output, unless that has the marks. */
  let printed = '';
  let isMerged = false;
  let prompts = 0;
  let isLoggedIn = false;
  let isRoot = false;
  let unanswered: NodeJS.Timeout | undefined;
  // sudo-rs puts our prompt in brackets before that of PAM, which may ask for something else.
  const prompt = new RegExp(
    String.raw`(?<!\[sudo: )${mark}-prompt$|${mark}-prompt\] [^\n]*Password[^\n]*: ?$`,
  );
  let noPassword: string | null = null;
  let isAsking = false;
  let seconds = 0;
  const wait = new Wait(
    shellSteps.login,
    say,
    () => isAsking || (!isLoggedIn && isPrompting(child.pid ?? 0, (seconds += 1))),
  );

  function passes(line: string, next: Step): boolean {
    const [, rest] = said.split(`${line}\n`);
    if (rest !== undefined) wait.begin(next);
    said = rest ?? said;
    return rest !== undefined;
  }

  async function answerPrompt(): Promise<void> {
    said = '';
    if (noPassword !== null) return;
    isAsking = true;
    try {
      const text = await password(destination, prompts++);
      if (!isRoot) child.stdin.write(`${text}\n`);
    } catch (error) {
      giveUp(messageOf(error));
    }
    isAsking = false;
  }

  /** A `ControlMaster` has got our pipes, and may keep them open long after `ssh` has ended. */
  function kill(): void {
    wait.end();
    child.kill();
    child.unref();
    for (const stream of child.stdio) stream?.destroy();
  }

  function followScript(): void {
    for (const name of ['unpack', 'greeting'] as const) passes(stepMark(name), shellSteps[name]);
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

  function hear(text: string): void {
    said = `${said.slice(-keptCharacters)}${text}`;
    if (isRoot) return followScript();
    clearTimeout(unanswered);
    isLoggedIn ||= passes(`${mark}-login`, shellSteps.sudo);
    if (isLoggedIn) child.emit('login');
    if (isMaster) return;
    isRoot = passes(`${mark}-root`, step);
    if (isRoot) {
      input.pipe(child.stdin);
      followScript();
    } else if (prompt.test(said)) void answerPrompt();
    else if (isLoggedIn && said.trim() !== '') awaitMore();
  }

  function hearOutput(text: string): void {
    if (isMerged) return hear(text);
    printed = `${printed.slice(-keptCharacters)}${text}`;
    isMerged = !isLoggedIn && printed.includes(`${mark}-login\n`);
    if (!isMerged) return;
    hear(printed);
    printed = '';
  }

  const decoder = new StringDecoder();
  const hasExited = (): boolean => child.exitCode !== null && child.exitCode !== sshFailure;
  const ending = (): string =>
    hasExited()
      ? exitText(isRoot && said.trim() ? said : printed + said, child.exitCode)
      : lastWords(said);
  child.stdin.on('error', () => {});
  child.stderr.setEncoding('utf8').on('data', hear);
  child.stdout.on('data', (bytes: Buffer) => hearOutput(decoder.write(bytes)));
  child.on('close', () => clearTimeout(unanswered));
  const problem = new Promise<string | null>((resolve) => {
    child.on('error', ({ message }) => resolve(message));
    child.on('close', (code) => {
      // A forced command may succeed without running the script.
      const hasRun = isMaster ? isLoggedIn : isRoot;
      resolve(code === 0 && hasRun ? null : (noPassword ?? ending()));
    });
    void wait.expired.then((reason) => {
      resolve(noPassword ?? reason);
      kill();
    });
  }).finally(() => wait.end());
  const loggedIn = new Promise<undefined>((resolve) => {
    child.once('login', () => {
      resolve(undefined);
      if (!isMaster) return;
      wait.end();
      for (const handle of [child, ...child.stdio]) (handle as Socket | null)?.unref();
    });
  });
  const isTurnedAway = (): boolean => !isLoggedIn && isRefusedConnection(said);
  const lacksPassword = (): boolean => noPassword !== null;
  const isStuckInLogin = (): boolean => wait.isExpired && !isLoggedIn;
  const login = { loggedIn, isTurnedAway, lacksPassword, isStuckInLogin };
  return { input, output: child.stdout, problem, ending, hasExited, ...login, wait, kill };
}

/** Queues the bytes in pieces, so that each one that the machine takes counts as progress. */
export function send({ input, wait }: RootShell, bytes: Buffer): void {
  for (let at = 0; at < bytes.length; at += pieceBytes)
    input.write(bytes.subarray(at, at + pieceBytes), () => {
      if (at > 0)
        wait.progress(`${Math.round(at / 1e6)} of ${Math.round(bytes.length / 1e6)} MB sent`);
    });
}

/** `reason` is null after a success. */
export async function toEnd(
  shell: RootShell,
  input?: Buffer,
): Promise<{ output: string; reason: string | null }> {
  if (input !== undefined) send(shell, input);
  // An ended stream would take all pieces at once, and hide the upload's progress.
  shell.input.write('', () => shell.input.end());
  const [output, reason] = await Promise.all([
    readText(shell.output).catch(() => ''),
    shell.problem,
  ]);
  return { output, reason };
}

/**
 * By a firewall, or by sshd's `MaxStartups`. Behind a jump host, every failure ends with a closed
 * connection, so that counts only if no other cause is named.
 */
function isRefusedConnection(said: string): boolean {
  if (/Permission denied|authentication failures|verification failed/.test(said)) return false;
  const closed = /^(\w+_identification: )?Connection closed by (remote host|\S+ port \d+)$/;
  const lines = said.trim().split(/\r?\n/);
  return (
    /Connection refused|_exchange_identification: read: Connection reset/.test(said) ||
    (/_identification|UNKNOWN/.test(said) && lines.every((line) => closed.test(line)))
  );
}

/** It omits the lines of peer.ts, which mean nothing to a reader. */
function quote(said: string): string {
  const words = said.replaceAll(/^(quorumshift-key \w+|[\w+/=]{38,})$/gm, '');
  return oneLine(words.trim()).slice(-1_000);
}

const lastWords = (said: string): string => quote(said) || 'the connection was lost';

function exitText(said: string, status: number | null): string {
  if (said.includes('must have a tty'))
    return 'sudo has "requiretty", and a terminal would corrupt the upload; add "Defaults:<user> !requiretty" with visudo, or log in as root';
  // That message would quote the whole script.
  if (/is not allowed to execute|I'm afraid I can't/.test(said))
    return 'sudo does not let this user run sh';
  const words = quote(said);
  return words === ''
    ? `its command ended with status ${status}, and printed nothing`
    : `${words} (exit status ${status})`;
}
