/** A C++ process with stores, which does what a test asks of it (integrations/cpp/test). */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';

import { expect, onTestFinished } from 'vitest';

import { cppPrograms, type Flavour } from './cpp-programs.ts';

export interface StoreOptions {
  readonly socket: string;
  readonly member: string;
  readonly appendTimeoutMs?: number;
  readonly openTimeoutMs?: number;
  readonly recentBytes?: number;
  readonly shared?: boolean;
  readonly wholeTree?: boolean;
  /** Where its storage lies, if it is to be registered. */
  readonly uri?: string;
}

export class StoreDriver {
  /** Lines that its stores have logged. */
  readonly lines: string[] = [];
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  readonly #waiting = new Map<string, (answer: string) => void>();
  #asked = 0;
  #isKilled = false;

  private constructor(program: string) {
    const child = spawn(program, { stdio: ['pipe', 'pipe', 'pipe'] });
    this.#child = child;
    this.#ended = once(child, 'exit');
    createInterface(child.stderr).on('line', (line) => this.lines.push(line));
    createInterface(child.stdout).on('line', (line) => {
      const [id = ''] = line.split(' ', 1);
      this.#waiting.get(id)?.(line.slice(id.length + 1));
      this.#waiting.delete(id);
    });
    child.once('exit', () => {
      for (const answer of this.#waiting.values()) answer(`ended: ${this.lines.join('\n')}`);
    });
  }

  /** It ends with the test, without a fault: a sanitizer's finding is one. */
  static async start(flavour: Flavour = 'plain'): Promise<StoreDriver> {
    const driver = new StoreDriver((await cppPrograms(flavour)).driver);
    onTestFinished(async () => {
      expect(await driver.end(), driver.lines.join('\n')).toBe(0);
    });
    return driver;
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** What the command answers: "ok …", or an error's text. */
  ask(...words: readonly (string | number | bigint)[]): Promise<string> {
    this.#asked += 1;
    const id = String(this.#asked);
    const answered = new Promise<string>((resolve) => this.#waiting.set(id, resolve));
    this.#child.stdin?.write(`${id} ${words.join(' ')}\n`);
    return answered;
  }

  /** What it answers after "ok". */
  async ok(...words: readonly (string | number | bigint)[]): Promise<string> {
    const answer = await this.ask(...words);
    expect(answer, words.join(' ')).toMatch(/^ok/);
    return answer.slice(3);
  }

  open(store: string, options: StoreOptions): Promise<string> {
    const { socket, member, appendTimeoutMs = 0, openTimeoutMs = 0, shared = false } = options;
    const { recentBytes = 32 * 1024 * 1024 } = options;
    const alone = options.wholeTree === true ? 'whole-tree' : 'own';
    const own = shared ? 'shared' : alone;
    const limits = [appendTimeoutMs, openTimeoutMs, recentBytes];
    const registered = options.uri === undefined ? [] : [options.uri];
    return this.ask('open', store, socket, `kv/${member}`, ...limits, own, ...registered);
  }

  /** DATA entries first..last, with the payloads of `entriesOf`, or larger. */
  append(store: string, range: readonly [number, number], { term = 1, bytes = 0 } = {}) {
    return this.ask('append', store, ...range, term, bytes, 2);
  }

  /** Ends as a process does that is killed with -9. */
  async kill(): Promise<void> {
    this.#isKilled = true;
    this.#child.kill('SIGKILL');
    await this.#ended;
  }

  /** Ends its calls and stores; the exit code. */
  async end(): Promise<number | null> {
    this.#child.stdin?.end();
    await this.#ended;
    return this.#isKilled ? 0 : this.#child.exitCode;
  }
}
