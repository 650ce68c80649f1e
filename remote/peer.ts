/**
 * Calls in both directions over a pair of streams, as encrypted lines of JSON. The command and a
 * machine use the standard streams of one `ssh`, so sshd need not allow any forwarding.
 */
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';

import { z } from 'zod';

import { isErrorCode, messageOf, QuorumshiftError } from '../core/errors.ts';
import { LineCipher } from './line-cipher.ts';

type Calls<T> = Record<keyof T, (given: never) => Promise<unknown>>;

const messageSchema = z.object({
  /** Counts a side's messages from 1, so that a repeated, damaged or lost line is noticed. */
  line: z.int().optional(),
  id: z.int(),
  call: z.string().optional(),
  value: z.unknown().optional(),
  error: z.string().optional(),
  code: z.string().optional(),
  details: z.record(z.string(), z.string()).optional(),
});

type Message = z.infer<typeof messageSchema>;

const beatMs = 1_000;

/** Beats are counted instead of time, because this process may stall too. */
const silentBeats = 20;

export const silenceMs = beatMs * silentBeats;

export class Disconnected extends Error {}

export class Peer<Remote extends Calls<Remote>> {
  /** Resolves when the other side has ended or fallen silent, or its lines are out of order. */
  readonly closed: Promise<void>;
  /** Resolves when the other side has sent its key. Its silence counts only from then on. */
  readonly greeted: Promise<void>;
  readonly #output: Writable;
  readonly #waiting = new Map<number, (answer: Message | null) => void>();
  readonly #closing = new AbortController();
  readonly #cipher = new LineCipher();
  /** Until the other side has sent its key. */
  readonly #unsent: Message[] = [];
  #lastId = 0;
  #sent = 0;
  #received = 0;

  constructor(input: Readable, output: Writable, served: object) {
    this.#output = output;
    let missed = -Infinity;
    const beat = setInterval(() => {
      missed += 1;
      if (missed > silentBeats) this.close();
      else this.#send({ id: 0 });
    }, beatMs);
    this.closed = new Promise((resolve) => {
      this.#closing.signal.addEventListener('abort', () => {
        clearInterval(beat);
        for (const answer of this.#waiting.values()) answer(null);
        output.end();
        resolve();
      });
    });
    const lines = createInterface({ input });
    for (const source of [lines, input, output] as NodeJS.EventEmitter[])
      source.on('error', () => this.close()).on('close', () => this.close());
    lines.on('line', (line) => {
      const message = this.#read(line);
      if (this.#cipher.isReady) missed = Math.max(missed, 0);
      if (message === null || !this.isOpen) return;
      if (message.line !== (this.#received += 1)) return this.close();
      missed = 0;
      if (message.call === undefined) this.#waiting.get(message.id)?.(message);
      else void this.#serve(served, message);
    });
    this.greeted = new Promise((resolve) => {
      lines.on('line', () => this.#cipher.isReady && resolve());
    });
    output.write(`\n${this.#cipher.greeting}\n`);
  }

  get isOpen(): boolean {
    return !this.#closing.signal.aborted;
  }

  /** @throws Disconnected, the other side's error of the registry, or an Error with its message */
  async call<Name extends keyof Remote & string>(
    call: Name,
    ...[value]: Parameters<Remote[Name]>
  ): Promise<Awaited<ReturnType<Remote[Name]>>> {
    const id = (this.#lastId += 1);
    const answer = await new Promise<Message | null>((resolve) => {
      if (this.isOpen) this.#waiting.set(id, resolve);
      else resolve(null);
      this.#send({ id, call, value });
    });
    this.#waiting.delete(id);
    if (answer === null) throw new Disconnected('the connection was lost');
    if (isErrorCode(answer.code)) throw new QuorumshiftError(answer.code, answer.details ?? {});
    if (answer.error !== undefined) throw new Error(answer.error);
    return answer.value as Awaited<ReturnType<Remote[Name]>>;
  }

  close(): void {
    this.#closing.abort();
  }

  async #serve(served: object, { id, call = '', value }: Message): Promise<void> {
    try {
      if (!Object.hasOwn(served, call)) throw new Error(`there is no call "${call}"`);
      const handler = Reflect.get(served, call) as (given: unknown) => Promise<unknown>;
      this.#send({ id, value: await handler(value) });
    } catch (error) {
      const known = error instanceof QuorumshiftError && {
        code: error.code,
        details: error.details,
      };
      this.#send({ id, error: messageOf(error), ...known });
    }
  }

  #send(message: Message): void {
    if (!this.isOpen) return;
    if (!this.#cipher.isReady) return void this.#unsent.push(message);
    const text = JSON.stringify({ ...message, line: this.#sent + 1 });
    this.#sent += 1;
    this.#output.write(`\n${this.#cipher.encrypt(text)}\n`);
  }

  /** Null for other text, such as the output of a login script. The next beat shows a loss. */
  #read(line: string): Message | null {
    if (line === '') return null;
    try {
      if (this.#cipher.isReady) return messageSchema.parse(JSON.parse(this.#cipher.decrypt(line)));
      this.#cipher.takeGreeting(line);
    } catch {
      return null;
    }
    for (const message of this.#unsent.splice(0)) this.#send(message);
    return null;
  }
}
