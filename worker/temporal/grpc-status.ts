/** Tells the Temporal server's errors apart. */
import { status } from '@grpc/grpc-js';
import { isGrpcServiceError, ServiceError } from '@temporalio/client';

export function hasStatus(error: unknown, ...codes: readonly status[]): boolean {
  const cause = error instanceof ServiceError ? error.cause : error;
  return isGrpcServiceError(cause) && codes.includes(cause.code);
}

/** This server lacks the call, or does not permit it. Repeating it does not help. */
export function isUnavailableCall(error: unknown): boolean {
  return hasStatus(error, status.PERMISSION_DENIED, status.UNIMPLEMENTED);
}
