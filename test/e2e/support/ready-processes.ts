/** Processes of the command line, as users start them: each by a name of the test's own. */
import { spawn, type ChildProcess } from 'node:child_process';
import { EventEmitter, once } from 'node:events';

import { program } from '../../cli/run-cli.ts';
import { lightNode } from '../../setup/process-environment.ts';

/** Of what they printed, enough to see why one failed. */
const shownCharacters = 4000;

export class ReadyProcesses {
  readonly #processes = new Map<string, ChildProcess>();
  readonly #heard = new EventEmitter();
  readonly #output: string[] = [];

  /**
   * `quorumshift <args>`; returns what it says when it is ready.
   * @param command that of another release
   */
  async start(
    name: string,
    args: readonly string[],
    env: NodeJS.ProcessEnv,
    command = program,
  ): Promise<string> {
    const child = spawn(process.execPath, [...lightNode, command, ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, ...env },
    });
    this.#processes.set(name, child);
    return new Promise<string>((ready, reject) => {
      const hear = (text: string) => {
        this.#output.push(text);
        this.#heard.emit('text');
        if (text.includes('ready')) ready(text);
      };
      child.stdout.setEncoding('utf8').on('data', hear);
      child.stderr.setEncoding('utf8').on('data', hear);
      child.once('exit', (code) => reject(new Error(`${name} ended (${code}): ${this.log}`)));
    });
  }

  /** kill -9, then waits for the end. */
  async kill(name: string): Promise<void> {
    const child = this.#processes.get(name);
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exited = new Promise((done) => child.once('exit', done));
    child.kill('SIGKILL');
    await exited;
  }

  signal(name: string, signal: NodeJS.Signals): void {
    this.#processes.get(name)?.kill(signal);
  }

  /** Null while it runs. */
  exitCode(name: string): number | null {
    return this.#processes.get(name)?.exitCode ?? null;
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.#processes.keys()].map((name) => this.kill(name)));
  }

  /** Resolves as soon as any of them has printed this. */
  async untilPrinted(text: RegExp): Promise<void> {
    while (!text.test(this.#output.join(''))) await once(this.#heard, 'text');
  }

  hasPrinted(text: string): boolean {
    return this.#output.join('').includes(text);
  }

  /** The end of what all have printed. */
  get log(): string {
    return this.#output.join('').slice(-shownCharacters);
  }
}
