/** Every worker of Quorumshift. */
import { TransportError, type Worker, type WorkerOptions } from '@temporalio/worker';

import { fail, messageOf } from '../../core/errors.ts';
import { drain } from './drain.ts';
import { QueryGuardedWorker } from './early-queries.ts';

/** How long a failure waits for running tasks, which get 5 s before they are cancelled. */
export const drainWithinMs = 15_000;

/**
 * The SDK retries its own calls. Do not retry around it: a failed attempt keeps its task queue
 * registered on the connection, so the next one fails with an error that hides the cause.
 * @throws `worker.failed`, as does the worker's `run`
 */
export function createWorker(options: WorkerOptions): Promise<Worker> {
  return ReportingWorker.create(options).catch((error: unknown) => {
    throw error instanceof TransportError ? workerFailure(options, error) : error;
  });
}

/**
 * The SDK gives a poll up that Temporal has refused for a minute, as in a namespace that is gone.
 * It then waits for ever for the tasks that it no longer reads, and its `run` never settles. This
 * worker drains instead, and its `run` rejects soon after any failure.
 */
class ReportingWorker extends QueryGuardedWorker {
  #failure: unknown = null;

  override async run(): Promise<void> {
    let look: NodeJS.Timeout | undefined;
    const stuck = new Promise<void>((resolve) => {
      let failedMs = 0;
      look = setInterval(() => {
        if (this.getState() === 'FAILED' || this.#failure !== null) failedMs += 1_000;
        if (failedMs > drainWithinMs) resolve();
      }, 1_000).unref();
    });
    await Promise.race([super.run(), stuck]).catch((error: unknown) => (this.#failure ??= error));
    clearInterval(look);
    if (this.getState() === 'FAILED') this.#failure ??= 'the SDK has failed, and logged the cause';
    if (this.#failure !== null) throw workerFailure(this.options, this.#failure);
  }

  protected override pollLoop$<Task>(poll: () => Promise<Task>) {
    return super.pollLoop$(async () => {
      for (;;) {
        try {
          return await poll();
        } catch (error) {
          if (!(error instanceof TransportError)) throw error;
          this.#failure ??= error;
          drain(this);
        }
      }
    });
  }
}

function workerFailure({ taskQueue }: Pick<WorkerOptions, 'taskQueue'>, cause: unknown): Error {
  return fail('worker.failed', { queue: taskQueue, reason: messageOf(cause) }, { cause });
}
