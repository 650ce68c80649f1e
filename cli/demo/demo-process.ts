/** A child process of the demo. Its log is a file in the demo's directory. */
import { fork, type ChildProcess } from 'node:child_process';
import { createWriteStream } from 'node:fs';
import { fileURLToPath } from 'node:url';

import pTimeout from 'p-timeout';

import { fail } from '../../core/errors.ts';
import { markers } from '../../core/text/frozen-texts.ts';

/** A start takes 1 to 2 s, and much longer while ten processes start on a loaded machine. */
const answerWithinMs = 120_000;

/** How many characters of its last output go into an error. */
const lastWords = 600;

export interface ProcessOptions {
  /** For messages: `the agent of m1`. */
  readonly name: string;
  readonly program: URL;
  readonly args: readonly string[];
  readonly logFile: string;
}

export class DemoProcess {
  /** Resolves when it has exited and its output has been read. */
  readonly closed: Promise<void>;
  readonly #name: string;
  readonly #child: ChildProcess;
  #said = '';

  constructor({ name, program, args, logFile }: ProcessOptions) {
    this.#name = name;
    // In its own process group, so that Ctrl-C reaches only the demo.
    const child = fork(fileURLToPath(program), args, {
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      detached: true,
    });
    this.#child = child;
    const log = createWriteStream(logFile, { flags: 'a' }).on('error', () => {});
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#said = (this.#said + text).slice(-lastWords);
      log.write(text);
    });
    this.closed = new Promise<void>((resolve) => {
      child.once('close', () => resolve());
      child.once('error', (error) => {
        this.#said += error.message;
        resolve();
      });
    }).then(() => void log.end());
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Waits for the line that each of Quorumshift's daemons logs. @throws `demo.failed` */
  ready(): Promise<void> {
    return this.#inTime(
      new Promise((resolve) => {
        this.#child.stderr?.on('data', () => {
          if (this.#said.includes(markers.ready)) resolve();
        });
      }),
    );
  }

  /** Sends a message, and returns the reply. @throws `demo.failed` */
  ask<Reply>(message: object): Promise<Reply> {
    // If it has exited, the error says that.
    this.#child.send(message, () => {});
    return this.#inTime(new Promise((resolve) => this.#child.once('message', resolve)));
  }

  /** Rejects when it exits. @throws `demo.failed` */
  async failed(): Promise<never> {
    await this.closed;
    throw this.#failure('has exited');
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.closed;
  }

  #inTime<Answer>(answer: Promise<Answer>): Promise<Answer> {
    return pTimeout(Promise.race([answer, this.failed()]), {
      milliseconds: answerWithinMs,
      fallback: () => {
        throw this.#failure(`did not answer within ${answerWithinMs / 1000} s`);
      },
    });
  }

  #failure(what: string): Error {
    const said = this.#said.trim();
    const reason = `${this.#name} ${what}${said === '' ? '' : `. Its last output: ${said}`}`;
    return fail('demo.failed', { reason });
  }
}
