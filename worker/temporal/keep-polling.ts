/** Polls a task queue without a worker of the SDK, which would need code for its tasks. */
import { setTimeout as delay } from 'node:timers/promises';

import type { Client } from '@temporalio/client';

import { withOwnSignal } from './own-signal.ts';

/** The server ends an empty poll after a minute. */
const pollMs = 70_000;

/** The pause after an error. The process's workers report an unreachable server. */
const pauseMs = 2_000;

/** Repeats `poll` until `signal` is aborted. */
export async function keepPolling(
  client: Client,
  signal: AbortSignal,
  poll: () => Promise<unknown>,
): Promise<void> {
  while (!signal.aborted) {
    await withOwnSignal(signal, (own) =>
      client.withAbortSignal(own, () => client.withDeadline(Date.now() + pollMs, poll)),
    ).catch(() => delay(pauseMs, null, { signal }).catch(() => {}));
  }
}
