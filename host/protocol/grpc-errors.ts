/**
 * Maps registry errors to gRPC statuses. The status gives the kind, and trailing metadata the code.
 */
import { Metadata, status, type ServiceError } from '@grpc/grpc-js';

import { fail, isErrorCode, QuorumshiftError, type ErrorCode } from '../../core/errors.ts';
import { systemFailure } from '../../storage/files/system-errors.ts';

/** Trailing metadata of a failed call: our code, and whether the same call may succeed later. */
export const codeKey = 'quorumshift-code';
export const retryableKey = 'quorumshift-retryable';
/** The error's details as JSON, in URI encoding, because metadata is ASCII. */
const detailsKey = 'quorumshift-details';
/**
 * The limit of a status text, in characters. An oversized status is never sent, and its call hangs.
 */
const maxTextLength = 1000;

const byCode: Partial<Record<ErrorCode, status>> = {
  'session.fenced': status.ABORTED,
  'session.unknown-replica': status.NOT_FOUND,
  'log.out-of-range': status.OUT_OF_RANGE,
  'snapshot.file-missing': status.NOT_FOUND,
  'data.corrupt': status.DATA_LOSS,
  'io.failed': status.INTERNAL,
};

const byHttpStatus: Readonly<Record<number, status>> = {
  400: status.INVALID_ARGUMENT,
  409: status.FAILED_PRECONDITION,
  422: status.DATA_LOSS,
  423: status.UNAVAILABLE,
  503: status.UNAVAILABLE,
};

/**
 * A status for any error: a failed system call is `io.failed`, and an unknown error is INTERNAL.
 */
export function grpcError(error: unknown): ServiceError {
  const metadata = new Metadata();
  const cause = systemFailure(error) ?? (error instanceof Error ? error : new Error(String(error)));
  if (!(cause instanceof QuorumshiftError)) {
    const details = sendable(cause.message);
    // Create a new error, because some errors, such as an aborted signal's, are immutable.
    return Object.assign(new Error(details, { cause }), {
      code: status.INTERNAL,
      details,
      metadata,
    });
  }
  const { code, definition } = cause;
  const message = sendable(cause.message);
  metadata.set(codeKey, code);
  metadata.set(retryableKey, String(definition.retryable));
  const given = Object.entries(cause.details).map(([name, value]) => [name, sendable(value)]);
  metadata.set(detailsKey, encodeURIComponent(JSON.stringify(Object.fromEntries(given))));
  const kind = byCode[code] ?? byHttpStatus[definition.httpStatus] ?? status.UNKNOWN;
  const details = `${message} (${definition.remedy})`;
  return Object.assign(new Error(message, { cause }), { code: kind, details, metadata });
}

/** Truncates to the limit. A lone surrogate left by the truncation would make grpc-js throw. */
function sendable(text: string): string {
  const short = text.length > maxTextLength ? `${text.slice(0, maxTextLength)}…` : text;
  return short.toWellFormed();
}

/**
 * Rebuilds the storage host's error from a failed call, or reports that no storage host responds.
 */
export function fromGrpcError(error: unknown, socket: string): unknown {
  if (!(error instanceof Error) || !('metadata' in error)) return error;
  const { metadata, details } = error as ServiceError;
  const code = String(metadata.get(codeKey)[0] ?? '');
  if (isErrorCode(code)) {
    const given = String(metadata.get(detailsKey)[0] ?? '%7B%7D');
    const named = JSON.parse(decodeURIComponent(given)) as Record<string, string>;
    return new QuorumshiftError(code, named, { cause: error });
  }
  // gRPC wraps the system's error in words of its own, and appends an empty note.
  const reason = details.replace(
    /^No connection established\. Last error: (Error: )?|\. Resolution note: $/g,
    '',
  );
  return fail('host.unreachable', { socket, reason }, { cause: error });
}
