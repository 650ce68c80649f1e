/**
 * As much of `@temporalio/workflow` as the workflows use, on the simulated server. There is no
 * replay: `test/e2e/replay.test.ts` checks determinism with the real SDK.
 */
import { ActivityFailure, CancelledFailure, type ActivityOptions } from '@temporalio/common';

import { markActivities } from '../../../activities/control/mark-checkpoint.ts';
import type { Mark } from '../../../schemas/checkpoint/checkpoint.ts';
import {
  ContinueAsNew,
  overTheWire,
  WorkflowRun,
  type Handler,
  type StartOptions,
} from '../temporal/workflow-run.ts';

export {
  ActivityFailure,
  ApplicationFailure,
  ChildWorkflowFailure,
  TerminatedFailure,
  TimeoutFailure,
  WorkflowExecutionAlreadyStartedError,
} from '@temporalio/common';

export const ParentClosePolicy = { ABANDON: 'ABANDON' } as const;

interface Definition {
  readonly name: string;
}

const define = (name: string): Definition => ({ name });
export { define as defineQuery, define as defineSignal, define as defineUpdate };

export function setHandler(
  { name }: Definition,
  handle: Handler['handle'],
  { validator }: Pick<Handler, 'validator'> = {},
): void {
  WorkflowRun.active.setHandler(name, { handle, validator });
}

export function workflowInfo(): WorkflowRun['info'] {
  return WorkflowRun.active.info;
}

export function upsertSearchAttributes(
  pairs: readonly { key: Definition; value: unknown }[],
): void {
  const run = WorkflowRun.active;
  for (const { key, value } of pairs) run.shown[key.name] = value;
  run.server.outputs?.noteListed(run);
}

export function upsertMemo(memo: object): void {
  Object.assign(WorkflowRun.active.shown, memo);
}

export function allHandlersFinished(): boolean {
  return WorkflowRun.active.openHandlers.size === 0;
}

export function uuid4(): string {
  return WorkflowRun.active.server.newId();
}

export function condition(holds: () => boolean, timeoutMs?: number): Promise<boolean> {
  return WorkflowRun.active.until(holds, timeoutMs);
}

export async function sleep(delayMs: number): Promise<void> {
  await condition(() => false, delayMs);
}

export async function continueAsNew(...args: unknown[]): Promise<never> {
  throw new ContinueAsNew(args);
}

export function isCancellation(error: unknown): boolean {
  const cause = error instanceof ActivityFailure ? error.cause : error;
  return cause instanceof CancelledFailure;
}

/** A scope holds the activities that `run` starts before its first `await`. */
export class CancellationScope {
  static #entered: AbortController | null = null;
  readonly #cancelled = new AbortController();

  static get signal(): AbortSignal | undefined {
    return CancellationScope.#entered?.signal;
  }

  static current(): { readonly cancelRequested: Promise<never> } {
    return WorkflowRun.active;
  }

  static nonCancellable<Result>(work: () => Result): Result {
    return work();
  }

  run<Result>(work: () => Result): Result {
    CancellationScope.#entered = this.#cancelled;
    try {
      return work();
    } finally {
      CancellationScope.#entered = null;
    }
  }

  cancel(): void {
    this.#cancelled.abort();
  }
}

export function proxyActivities(options: ActivityOptions): object {
  const call = (name: string, request: unknown) => {
    const run = WorkflowRun.active;
    const { signal } = CancellationScope;
    const sent = { name, request, options, signal, run };
    run.server.outputs?.noteActivity(sent);
    const answer = run.server.activities.execute(sent);
    run.history.addCall(name, request, answer);
    const result = run.awaitServer(answer);
    result.then(
      (value) => run.received.push(value),
      () => {},
    );
    return result;
  };
  return new Proxy({}, { get: (_, name: string) => (request: unknown) => call(name, request) });
}

/** A checkpoint's mark is written in the same activation. Other local activities take time. */
export function proxyLocalActivities(options: ActivityOptions): object {
  const markCheckpoint = (mark: Mark): Promise<Mark> => {
    WorkflowRun.active.history.add('local', 'markCheckpoint', overTheWire(mark));
    return markActivities.markCheckpoint(mark);
  };
  return Object.create(proxyActivities(options), { markCheckpoint: { value: markCheckpoint } });
}

export function getExternalWorkflowHandle(workflowId: string) {
  const run = WorkflowRun.active;
  return {
    signal: ({ name }: Definition, given: unknown) => {
      run.history.add('sent', name, given);
      return run.awaitServer(run.server.signal(workflowId, { name, given }));
    },
  };
}

export async function startChild(type: string, options: Omit<StartOptions, 'type'>) {
  const run = WorkflowRun.active;
  const child = await run.awaitServer(run.server.startChild({ ...options, type }));
  run.history.add('sent', `start ${type}`, null);
  return { workflowId: options.workflowId, result: () => run.awaitServer(child.result()) };
}
