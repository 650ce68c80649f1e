/**
 * An agent in a process of its own. A storage engine's native code may end the process that runs
 * it: then the agent ends alone, is started again, and whoever started it hears how often and why.
 */
import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

import { fail, QuorumshiftError, type ErrorCode } from '../../core/errors.ts';
import type { AgentConfig } from '../../schemas/agent-config.ts';
import type { LogFormat } from '../process-log.ts';
import type { TemporalTarget } from '../temporal/temporal-connection.ts';
import { manyEnds, windowMs } from './crash-counter.ts';

/** What the child is told first. */
export interface ChildOrder {
  readonly config: AgentConfig;
  readonly target: TemporalTarget;
  readonly logFormat: LogFormat;
  readonly endedBefore?: string;
}

/** The child's one answer. */
export type ChildAnswer =
  | { readonly ready: true }
  | {
      readonly ready: false;
      readonly message: string;
      readonly known: {
        readonly code: ErrorCode;
        readonly details: Readonly<Record<string, string>>;
      } | null;
    };

export interface AgentProcessOptions extends Omit<ChildOrder, 'endedBefore'> {
  /** Takes what the agent logs. */
  readonly output: (text: string) => void;
  /** The agent has ended, unasked, and is being started again. */
  readonly onEnd: (end: AgentEnd) => void;
}

export interface AgentEnd {
  /** How it ended, with its last words. */
  readonly why: string;
  /** Ends within the last minute, this one included. */
  readonly ends: number;
  /** Whether that is no accident any more. */
  readonly isMany: boolean;
}

const program = fileURLToPath(new URL('agent-child.js', import.meta.url));

/** A start takes 1 to 2 s; on a machine under full load ten times that was seen. */
const readyWithinMs = 60_000;

/** An orderly end takes 5 s at most (`shutdownGraceMs`), and a kill loses nothing. */
const stopWithinMs = 10_000;

/** Between an end and the next start; doubled by each end within the window. */
const firstPauseMs = 250;
const longestPauseMs = 10_000;

/** In characters, of what the agent said last. */
const lastWords = 400;

export class AgentProcess {
  readonly #options: AgentProcessOptions;
  readonly #stop = new AbortController();
  #child: ChildProcess;
  /** Resolves when it has ended, and all that it said is here. */
  #closed: Promise<void> = Promise.resolve();
  #said = '';
  #ends: number[] = [];
  #supervised: Promise<void> = Promise.resolve();

  /**
   * Resolves when the agent takes steps.
   * @throws `agent.not-started`, and whatever kept the agent itself from starting
   */
  static async start(options: AgentProcessOptions): Promise<AgentProcess> {
    const agent = new AgentProcess(options);
    try {
      await agent.#ready();
    } catch (error) {
      await agent.#kill();
      throw error;
    }
    agent.#supervised = agent.#supervise();
    return agent;
  }

  private constructor(options: AgentProcessOptions) {
    this.#options = options;
    this.#child = this.#begin();
  }

  /** Of the process that is the agent now. */
  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** In order; what takes too long is killed. */
  async stop(): Promise<void> {
    this.#stop.abort();
    this.#child.kill('SIGTERM');
    const hard = setTimeout(() => this.#child.kill('SIGKILL'), stopWithinMs);
    await this.#supervised;
    clearTimeout(hard);
  }

  #begin(endedBefore?: string): ChildProcess {
    const { config, target, logFormat, output } = this.#options;
    this.#said = '';
    // Ctrl-C reaches whoever started it alone, who ends it.
    const child = fork(program, [], { stdio: ['ignore', 'ignore', 'pipe', 'ipc'], detached: true });
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#said = (this.#said + text).slice(-lastWords);
      output(text);
    });
    this.#closed = new Promise((resolve) => {
      child.once('close', () => resolve());
      child.once('error', (error) => {
        this.#said += error.message;
        resolve();
      });
    });
    const order: ChildOrder = {
      config,
      target,
      logFormat,
      ...(endedBefore !== undefined && { endedBefore }),
    };
    // One that has ended already takes no message: its end is heard of.
    child.send(order, () => {});
    return child;
  }

  async #ready(): Promise<void> {
    const { host } = this.#options.config;
    const ended = new AbortController();
    const waited = AbortSignal.any([ended.signal, AbortSignal.timeout(readyWithinMs)]);
    const child = this.#child;
    void this.#closed.then(() => ended.abort());
    const [answer] = (await once(child, 'message', { signal: waited }).catch(() => {
      const reason = ended.signal.aborted
        ? this.#how(child)
        : `it was not ready within ${readyWithinMs / 1000} s. ${this.#said.trim()}`;
      throw fail('agent.not-started', { host, reason });
    })) as [ChildAnswer];
    if (answer.ready) return;
    const { known, message } = answer;
    if (known !== null) throw new QuorumshiftError(known.code, known.details);
    throw fail('agent.not-started', { host, reason: message });
  }

  /** Starts it again and again, until it is stopped. */
  async #supervise(): Promise<void> {
    for (;;) {
      await this.#closed;
      if (this.#stop.signal.aborted) return;
      const why = this.#how(this.#child);
      const now = Date.now();
      this.#ends = [...this.#ends.filter((ms) => now - ms < windowMs), now];
      const ends = this.#ends.length;
      this.#options.onEnd({ why, ends, isMany: ends >= manyEnds });
      const pauseMs = Math.min(longestPauseMs, firstPauseMs * 2 ** (ends - 1));
      await delay(pauseMs, undefined, { signal: this.#stop.signal }).catch(() => {});
      if (this.#stop.signal.aborted) return;
      this.#child = this.#begin(why);
      // One that never becomes ready ends as one that crashes: the loop goes on with it.
      await this.#ready().catch(() => this.#child.kill('SIGKILL'));
    }
  }

  async #kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#closed;
  }

  #how({ signalCode, exitCode }: ChildProcess): string {
    // Somebody has killed it, or the kernel for want of memory: it could say nothing of that.
    if (signalCode === 'SIGKILL') return 'killed by SIGKILL';
    const how = signalCode === null ? `exit code ${exitCode}` : `ended by ${signalCode}`;
    const said = this.#said.trim();
    return said === '' ? how : `${how}; its last output: ${said.split('\n').slice(-3).join(' ')}`;
  }
}
