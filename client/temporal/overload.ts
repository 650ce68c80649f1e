import { status } from '@grpc/grpc-js';

import { hasStatus } from '../../worker/temporal/grpc-status.ts';

/**
 * Tells whether a request was refused because its run is behind. Temporal takes no request for a
 * run whose last tasks have timed out, until one succeeds.
 */
export function isRunBehind(error: unknown): boolean {
  return hasStatus(error, status.FAILED_PRECONDITION, status.RESOURCE_EXHAUSTED);
}

/** Whether a server that runs may answer the same call once it, or its worker, has caught up. */
export function isOverloaded(error: unknown): boolean {
  const late = [status.DEADLINE_EXCEEDED, status.UNAVAILABLE, status.ABORTED, status.CANCELLED];
  return isRunBehind(error) || hasStatus(error, ...late);
}
