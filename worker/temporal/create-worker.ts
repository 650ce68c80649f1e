/** Every worker of Quorumshift. */
import { TransportError, type Worker, type WorkerOptions } from '@temporalio/worker';

import { fail, messageOf } from '../../core/errors.ts';
import { drain } from './drain.ts';
import { QueryGuardedWorker } from './early-queries.ts';

/** How long a failure waits for running tasks, which get 5 s before they are cancelled. */
export const drainWithinMs = 15_000;

/**
 * Workflow code that has not returned after this many seconds of a running process never will. All
 * runs share its thread, so the worker must end before the others are reported as timing out
 * (client/temporal/failing-task.ts).
 */
const longestActivation = 45;

/**
 * The SDK aborts workflow code after 5 s, also if the process was only frozen. The aborted code's
 * promises then continue in the turn of another run, whose task gets their commands. This option is
 * missing from the SDK's types, and has its largest value.
 */
const neverAborted = { isolateExecutionTimeout: 2 ** 32 - 1 };

/**
 * The SDK retries its own calls. Do not retry around it: a failed attempt keeps its task queue
 * registered on the connection, so the next one fails with an error that hides the cause.
 * @throws `worker.failed`, as does the worker's `run`
 */
export function createWorker(options: WorkerOptions): Promise<Worker> {
  return ReportingWorker.create({ ...neverAborted, ...options }).catch((error: unknown) => {
    throw error instanceof TransportError ? workerFailure(options, error) : error;
  });
}

type Handler = Worker['handleActivation'];

/**
 * After a failure, the SDK waits for tasks that it no longer reads, so its `run` may never settle.
 * That happens to a poll that Temporal has refused for a minute, as in a namespace that is gone.
 * This worker drains if it can, and its `run` rejects soon after any failure. It counts the ticks
 * of a timer, which a frozen process does not get.
 */
class ReportingWorker extends QueryGuardedWorker {
  #failure: unknown = null;
  /** The workflow ids of the running activations. The thread works on the oldest. */
  readonly #activations = new Map<object, string>();
  /** The seconds for which an activation has been running, and none has ended. */
  #busySeconds = 0;

  override async run(): Promise<void> {
    this.unexpectedErrorSubject.subscribe({ error: (error: unknown) => (this.#failure ??= error) });
    let look: NodeJS.Timeout | undefined;
    const stuck = new Promise<void>((resolve) => {
      let failedMs = 0;
      look = setInterval(() => {
        const [oldest] = this.#activations.values();
        if (oldest !== undefined) this.#busySeconds += 1;
        if (this.#busySeconds > longestActivation)
          this.#fail(
            `the code of workflow ${oldest} does not return. If that happens again, run "temporal workflow terminate --namespace ${this.options.namespace} --workflow-id ${oldest}", and resume its run`,
          );
        if (this.getState() === 'FAILED' || this.#failure !== null) failedMs += 1_000;
        if (failedMs > drainWithinMs) resolve();
      }, 1_000).unref();
    });
    await Promise.race([super.run(), stuck]).catch((error: unknown) => (this.#failure ??= error));
    clearInterval(look);
    if (this.getState() === 'FAILED') this.#failure ??= 'the SDK has failed, and logged the cause';
    if (this.#failure !== null) throw workerFailure(this.options, this.#failure);
  }

  #fail(cause: unknown): void {
    this.#failure ??= cause;
    drain(this);
  }

  protected override async handleActivation(...given: Parameters<Handler>): ReturnType<Handler> {
    const [cached, { activation }] = given;
    const first = activation.jobs.find((job) => job.initializeWorkflow)?.initializeWorkflow;
    this.#activations.set(
      activation,
      cached?.info.workflowId ?? first?.workflowId ?? activation.runId,
    );
    try {
      return await super.handleActivation(...given);
    } finally {
      this.#activations.delete(activation);
      this.#busySeconds = 0;
    }
  }

  protected override pollLoop$<Task>(poll: () => Promise<Task>) {
    return super.pollLoop$(async () => {
      for (;;) {
        try {
          return await poll();
        } catch (error) {
          if (!(error instanceof TransportError)) throw error;
          this.#fail(error);
        }
      }
    });
  }
}

function workerFailure({ taskQueue }: Pick<WorkerOptions, 'taskQueue'>, cause: unknown): Error {
  return fail('worker.failed', { queue: taskQueue, reason: messageOf(cause) }, { cause });
}
