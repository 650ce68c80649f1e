/** One run of a real workflow function. Its code runs only in activations, one run at a time. */
import { CancelledFailure, TemporalFailure, type ActivityOptions } from '@temporalio/common';

import type { OutputModel } from '../output-model.ts';
import { Activation, type World } from '../world.ts';
import { History } from './history.ts';

export interface Handler {
  readonly handle: (given: unknown) => unknown;
  readonly validator?: ((given: unknown) => void) | undefined;
}

export class ContinueAsNew extends Error {
  readonly args: unknown[];

  constructor(args: unknown[]) {
    super('continue as new');
    this.args = args;
  }
}

export type Closing =
  | { readonly as: 'completed'; readonly result: unknown }
  | { readonly as: 'failed'; readonly error: Error }
  | { readonly as: 'continued'; readonly args: unknown[] }
  | { readonly as: 'terminated' };

export interface Message {
  readonly name: string;
  readonly given: unknown;
}

export interface ActivityCall {
  readonly name: string;
  readonly request: unknown;
  readonly options: ActivityOptions;
  readonly signal: AbortSignal | undefined;
  readonly run: WorkflowRun;
}

/** What a workflow's code may ask of the server. */
export interface ServerOfRun {
  readonly world: World;
  readonly activities: { execute(call: ActivityCall): Promise<unknown> };
  /** Absent where a test sets up a workflow's state by itself. */
  readonly outputs?: OutputModel;
  /** How long the run has to wait for a control worker; 0 if one is there. */
  untilWorkerMs(workflowId: string): number;
  newId(): string;
  signal(workflowId: string, message: Message): Promise<void>;
  startChild(options: StartOptions): Promise<{ result(): Promise<unknown> }>;
}

export interface StartOptions {
  readonly type: string;
  readonly workflowId: string;
  readonly args: unknown[];
  readonly workflowIdReusePolicy?: string;
  readonly memo?: Readonly<Record<string, unknown>>;
  /** What a schedule adds to the run's `workflowInfo()`. */
  readonly info?: object;
}

/** Copies a value through JSON, because everything that crosses the server is JSON. */
export function overTheWire<Value>(value: Value): Value {
  return value === undefined ? value : (JSON.parse(JSON.stringify(value)) as Value);
}

export class WorkflowRun {
  /** As in its history: its argument, and the results of its activities. */
  readonly received: unknown[] = [];
  readonly history = new History();
  /** The memo and the search attributes that it has set. */
  readonly shown: Record<string, unknown> = {};
  /** Each fails the request of an update that has not been answered. */
  readonly openHandlers = new Set<(error: Error) => void>();
  /** Each fails a message that no worker has taken yet. */
  readonly untaken = new Set<(error: Error) => void>();
  readonly startedMs = Date.now();
  static #active: WorkflowRun | null = null;

  readonly server: ServerOfRun;
  readonly type: string;
  readonly info: {
    readonly workflowId: string;
    readonly runId: string;
    readonly firstExecutionRunId: string;
    continueAsNewSuggested: boolean;
  };
  readonly cancelRequested: Promise<never>;
  closing: Closing | null = null;
  readonly #onClose: (closing: Closing) => void;
  readonly #handlers = new Map<string, Handler>();
  readonly #conditions = new Map<() => void, () => boolean>();
  #buffered: Message[] = [];
  /** The jobs that wait for a control worker. */
  #backlog: { readonly job: () => void; readonly isMessage: boolean }[] = [];
  #cancel: (error: Error) => void = () => {};

  static get active(): WorkflowRun {
    if (WorkflowRun.#active === null) throw new Error('workflow code runs outside an activation');
    return WorkflowRun.#active;
  }

  constructor(given: {
    readonly server: ServerOfRun;
    readonly type?: string;
    readonly info: WorkflowRun['info'];
    readonly onClose: (closing: Closing) => void;
  }) {
    this.server = given.server;
    this.type = given.type ?? '';
    this.info = given.info;
    this.#onClose = given.onClose;
    this.cancelRequested = new Promise((_, reject) => (this.#cancel = reject));
    this.cancelRequested.catch(() => {});
  }

  /**
   * Starts the workflow's code, and closes the run when that ends. An error that is not a Temporal
   * failure counts as a violation, because a real run would be stuck.
   */
  start(workflow: () => Promise<unknown>): void {
    this.activate(0, () => {
      workflow().then(
        (result) => this.close({ as: 'completed', result: overTheWire(result) }),
        (error: unknown) => {
          if (error instanceof ContinueAsNew) this.close({ as: 'continued', args: error.args });
          else if (error instanceof TemporalFailure) this.close({ as: 'failed', error });
          else this.server.world.violate('a workflow task fails', String(error));
        },
      );
    });
  }

  close(closing: Closing): void {
    if (this.closing !== null) return;
    this.closing = closing;
    for (const cut of [...this.openHandlers, ...this.untaken])
      cut(new Error(`the run has closed as ${closing.as}`));
    if (closing.as === 'continued' && this.openHandlers.size > 0)
      this.server.world.violate('a request is cut off', this.info.workflowId);
    this.#onClose(closing);
  }

  cancel(): void {
    this.activate(0, () => this.#cancel(new CancelledFailure('the workflow was cancelled')));
  }

  /** Schedules {@link activateNow}. */
  activate(delayMs: number, job: () => void) {
    return this.server.world.after(delayMs, () => this.activateNow(job));
  }

  /**
   * Returns an event's activation, which runs `job` and then the workflow's code until all of it
   * waits.
   */
  activateNow(job: () => void, isMessage = false): Activation {
    return new Activation(async (settle) => {
      if (this.closing !== null || this.#queues(job, isMessage)) return;
      this.server.outputs?.beforeActivation(this);
      WorkflowRun.#active = this;
      job();
      do await settle();
      while (this.closing === null && this.#unblock());
      WorkflowRun.#active = null;
      this.history.endTask();
    });
  }

  /** A worker that returns gets all jobs in one activation, and handles the messages first. */
  #queues(job: () => void, isMessage: boolean): boolean {
    const waitMs = this.server.untilWorkerMs(this.info.workflowId);
    if (waitMs === 0 && this.#backlog.length === 0) return false;
    if (this.#backlog.push({ job, isMessage }) > 1) return true;
    const wake = (): Activation | undefined => {
      const leftMs = this.server.untilWorkerMs(this.info.workflowId);
      if (leftMs > 0) return void this.server.world.after(leftMs, wake);
      const jobs = this.#backlog.toSorted((a, b) => Number(b.isMessage) - Number(a.isMessage));
      this.#backlog = [];
      return this.activateNow(() => {
        for (const one of jobs) one.job();
      });
    };
    this.server.world.after(waitMs, wake);
    return true;
  }

  /** Makes the server's answer arrive in an activation. */
  awaitServer<Answer>(answer: Promise<Answer>): Promise<Answer> {
    return new Promise((resolve, reject) => {
      answer.then(
        (value) => this.activate(0, () => resolve(value)),
        (error: unknown) => this.activate(0, () => reject(error)),
      );
    });
  }

  /** Waits until `holds` returns true. @returns false after the time-out */
  until(holds: () => boolean, timeoutMs: number | undefined): Promise<boolean> {
    if (holds()) return Promise.resolve(true);
    return new Promise((resolve) => {
      const end = (hasHeld: boolean) => {
        this.#conditions.delete(unblock);
        timer?.cancel();
        resolve(hasHeld);
      };
      const unblock = () => end(true);
      const timer = timeoutMs === undefined ? null : this.activate(timeoutMs, () => end(false));
      this.#conditions.set(unblock, holds);
    });
  }

  setHandler(name: string, handler: Handler): void {
    this.#handlers.set(name, handler);
    const waiting = this.#buffered.filter((message) => message.name === name);
    this.#buffered = this.#buffered.filter((message) => message.name !== name);
    for (const { given } of waiting) handler.handle(given);
  }

  /**
   * Passes a message to its handler, and returns the result. Call it within an activation. A signal
   * is buffered until it has a handler.
   * @throws what a validator throws
   */
  receive(message: Message): unknown {
    const handler = this.#handlers.get(message.name);
    handler?.validator?.(message.given);
    this.history.add(handler?.validator ? 'update' : 'signal', message.name, message.given);
    if (handler === undefined) return void this.#buffered.push(message);
    const answer = handler.handle(message.given);
    if (!(answer instanceof Promise)) return answer;
    return new Promise((resolve, reject) => {
      this.openHandlers.add(reject);
      answer.finally(() => this.openHandlers.delete(reject)).then(resolve, reject);
    });
  }

  /** Runs only the validator of an update. @throws what that throws */
  validate({ name, given }: Message): void {
    this.#handlers.get(name)?.validator?.(given);
  }

  /** Returns the answer to a query, or undefined before the run's first activation. */
  query(name: string): unknown {
    return overTheWire(this.#handlers.get(name)?.handle(undefined));
  }

  #unblock(): boolean {
    const ready = [...this.#conditions].filter(([, holds]) => holds());
    for (const [unblock] of ready) unblock();
    return ready.length > 0;
  }
}
