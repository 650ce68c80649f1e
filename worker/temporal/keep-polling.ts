/** Polls a task queue without a worker of the SDK, which would need code for its tasks. */
import { setTimeout as delay } from 'node:timers/promises';

import { status } from '@grpc/grpc-js';
import type { Client } from '@temporalio/client';

import { hasStatus } from './grpc-status.ts';
import { withOwnSignal } from './own-signal.ts';

/** The server ends an empty poll after a minute. */
const pollMs = 70_000;

/** The pause after an error. */
const pauseMs = 2_000;

/**
 * Connection errors are not reported here, because the process's workers report an unreachable
 * server.
 */
const ofConnection = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.CANCELLED];

interface Polling {
  readonly signal: AbortSignal;
  /** Called for each error that is not a connection error. */
  readonly onError?: (error: unknown) => void;
}

/** Repeats `poll` until `signal` is aborted. */
export async function keepPolling(
  client: Client,
  { signal, onError }: Polling,
  poll: () => Promise<unknown>,
): Promise<void> {
  while (!signal.aborted) {
    await withOwnSignal(signal, (own) =>
      client.withAbortSignal(own, () => client.withDeadline(Date.now() + pollMs, poll)),
    ).catch((error: unknown) => {
      if (!ofConnection.some((code) => hasStatus(error, code))) onError?.(error);
      return delay(pauseMs, null, { signal }).catch(() => {});
    });
  }
}
