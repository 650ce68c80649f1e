/**
 * Runs an agent in its own process, because a storage engine's native code may crash the process.
 * Only the agent then exits. It is restarted, and the caller learns how often and why.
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

/** The first message to the child. */
export interface ChildOrder {
  readonly config: AgentConfig;
  readonly target: TemporalTarget;
  readonly logFormat: LogFormat;
  readonly endedBefore?: string;
}

/** The child's only reply. */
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
  /** Receives the agent's log. */
  readonly output: (text: string) => void;
  /** Called when the agent has exited unexpectedly and is being restarted. */
  readonly onEnd: (end: AgentEnd) => void;
}

export interface AgentEnd {
  /** How it exited, with its last output. */
  readonly why: string;
  /** The number of exits within the last minute, including this one. */
  readonly ends: number;
  /** Whether the agent is in a crash loop. */
  readonly isMany: boolean;
}

const program = fileURLToPath(new URL('agent-child.js', import.meta.url));

/** A start takes 1 to 2 s, and up to ten times as long on a fully loaded machine. */
const readyWithinMs = 60_000;

/** A clean shutdown takes 5 s at most (`shutdownGraceMs`), and a kill loses nothing. */
const stopWithinMs = 10_000;

/** The delay before a restart. Each exit within the window doubles it. */
const firstPauseMs = 250;
const longestPauseMs = 10_000;

/** How many characters of the agent's last output are kept. */
const lastWords = 400;

export class AgentProcess {
  readonly #options: AgentProcessOptions;
  readonly #stop = new AbortController();
  #child: ChildProcess;
  /** Resolves when the process has exited and all its output has been read. */
  #closed: Promise<void> = Promise.resolve();
  #said = '';
  #ends: number[] = [];
  #supervised: Promise<void> = Promise.resolve();

  /**
   * Resolves when the agent is ready to run steps.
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

  /** The pid of the current agent process. */
  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Shuts the agent down cleanly, and kills it if that takes too long. */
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
    // Ctrl-C then reaches only the parent, which stops the agent.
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
    // A child that has already exited cannot receive the message. Its exit is reported separately.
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

  /** Restarts the agent until it is stopped. */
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
      // An agent that never becomes ready is treated like a crash, and the loop continues.
      await this.#ready().catch(() => this.#child.kill('SIGKILL'));
    }
  }

  async #kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#closed;
  }

  #how({ signalCode, exitCode }: ChildProcess): string {
    // A user or the kernel's OOM killer has killed it, so it could not log a reason.
    if (signalCode === 'SIGKILL') return 'killed by SIGKILL';
    const how = signalCode === null ? `exit code ${exitCode}` : `ended by ${signalCode}`;
    const said = this.#said.trim();
    return said === '' ? how : `${how}; its last output: ${said.split('\n').slice(-3).join(' ')}`;
  }
}
