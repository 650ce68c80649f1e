/**
 * Digests and audits a new copy on another thread (digest-worker.ts), so that the two sides of a
 * proof are read at the same time. It makes one read after the other, because the leaves of a copy
 * are in order.
 */
import { on } from 'node:events';
import { Worker } from 'node:worker_threads';

import { QuorumshiftError } from '../../../../core/errors.ts';
import type { DatabaseDigest, Pace } from '../../../external-database.ts';
import type { DigestJob, DigestMessage } from './digest-worker.ts';

/** The thread has ended when this settles, so the file may be closed. @throws `data.corrupt` */
export async function digestInThread(job: DigestJob, pace: Pace): Promise<DatabaseDigest> {
  const worker = new Worker(new URL('./digest-worker.js', import.meta.url), {
    name: 'digest',
    workerData: job,
    resourceLimits: { maxYoungGenerationSizeMb: 4 },
  });
  try {
    const messages = on(worker, 'message', { close: ['exit'] }) as AsyncIterable<[DigestMessage]>;
    for await (const [message] of messages) {
      if ('digest' in message) return message;
      if ('code' in message) throw new QuorumshiftError(message.code, message.details);
      await pace(message.read);
      worker.postMessage('paced', []);
    }
    throw new Error(`the thread that reads ${job.path} has ended`);
  } finally {
    await worker.terminate();
  }
}
