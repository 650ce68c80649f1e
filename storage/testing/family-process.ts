/** Runs a family in a child process (family-child.ts), where it can be killed, crash or hang. */
import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';

import pTimeout from 'p-timeout';

import type { InstanceUris } from '../contracts.ts';
import type { StateDump } from './state-dump.ts';

export interface ChildRequest {
  readonly uris: InstanceUris;
  /** The name of a step of acknowledged-steps.ts. Without it, the child reads the instance. */
  readonly killAfter?: string;
}

export type ChildOutcome =
  | { readonly kind: 'acknowledged' }
  | { readonly kind: 'read'; readonly state: StateDump }
  | { readonly kind: 'refused' | 'crashed'; readonly reason: string };

/** The child writes here before it kills itself, which tells that kill from any other. */
export const acknowledgementFd = 4;

const answerMs = 60_000;

export class FamilyProcess {
  readonly #child: ChildProcess;
  readonly #ended: Promise<ChildOutcome>;

  constructor(modules: readonly string[]) {
    this.#child = fork(new URL('family-child.js', import.meta.url), modules, {
      execArgv: [],
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'pipe', 'ipc', 'pipe'],
    });
    let said = '';
    let isAcknowledged = false;
    this.#child.stderr?.on('data', (text) => (said = `${said}${String(text)}`.slice(-400)));
    this.#child.stdio[acknowledgementFd]?.on('data', () => (isAcknowledged = true));
    this.#ended = once(this.#child, 'close').then(([code, signal]) => {
      const reason = `the process ended with ${String(signal ?? code)} ${said}`.trim();
      return isAcknowledged ? { kind: 'acknowledged' } : { kind: 'crashed', reason };
    });
  }

  /** One request at a time, and none after the process has crashed or was killed. */
  ask(request: ChildRequest): Promise<ChildOutcome> {
    const answered = once(this.#child, 'message').then(([outcome]) => outcome as ChildOutcome);
    // If it cannot be sent, the end of the process gives the reason.
    this.#child.send(request, () => {});
    const late: ChildOutcome = { kind: 'crashed', reason: `no answer in ${answerMs / 1000} s` };
    return pTimeout(Promise.race([answered, this.#ended]), {
      milliseconds: answerMs,
      fallback: () => late,
    });
  }

  async end(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }
}
