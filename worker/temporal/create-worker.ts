import { Worker, type WorkerOptions } from '@temporalio/worker';

/**
 * The SDK retries its own calls. Do not retry around it: a failed attempt keeps its task queue
 * registered on the connection, so the next one fails with an error that hides the cause.
 */
export function createWorker(options: WorkerOptions): Promise<Worker> {
  return Worker.create(options);
}
