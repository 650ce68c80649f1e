/** Creates a worker, which validates its namespace with a call that the SDK does not repeat. */
import { setTimeout as delay } from 'node:timers/promises';

import { Worker, type WorkerOptions } from '@temporalio/worker';

const attempts = 5;
const firstRetryMs = 250;

/** A server that has just started may fail that call, above all on a busy machine. */
export async function createWorker(options: WorkerOptions): Promise<Worker> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await Worker.create(options);
    } catch (error) {
      if (attempt === attempts) throw error;
      await delay(firstRetryMs * 2 ** attempt);
    }
  }
}
