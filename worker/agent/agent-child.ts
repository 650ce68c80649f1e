/**
 * The agent as a child process of `dev` or the quickstart, started by agent-process.ts. The first
 * message tells it what to run. It replies when it is ready, or with the error that prevents that.
 */
import { once } from 'node:events';

import { QuorumshiftError, messageOf } from '../../core/errors.ts';
import { processLog } from '../process-log.ts';
import type { ChildAnswer, ChildOrder } from './agent-process.ts';
import { runAgent } from './run-agent.ts';

// The parent was killed. Exit, so that this agent does not block the next one.
process.once('disconnect', () => process.kill(process.pid, 'SIGKILL'));

const [order] = (await once(process, 'message')) as [ChildOrder];
let isReady = false;
try {
  const log = processLog('agent', order.logFormat);
  await runAgent({ ...order, log }, (stop) => {
    process.once('SIGTERM', stop);
    isReady = true;
    process.send?.({ ready: true } satisfies ChildAnswer);
  });
  process.exit(0);
} catch (error) {
  const message = messageOf(error);
  const known =
    error instanceof QuorumshiftError ? { code: error.code, details: error.details } : null;
  if (isReady) process.stderr.write(`${message}\n`);
  process.send?.({ ready: false, message, known } satisfies ChildAnswer, () => process.exit(1));
}
