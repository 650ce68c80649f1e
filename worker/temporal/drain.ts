import type { Worker } from '@temporalio/worker';

/** Shuts the worker down cleanly. On a signal, the SDK may already have begun that by itself. */
export function drain(worker: Worker): void {
  if (worker.getState() === 'RUNNING') worker.shutdown();
}
