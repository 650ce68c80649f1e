/** Converts operating system errors to registry errors, each with its remedy. */
import { fail, messageOf, QuorumshiftError } from '../../core/errors.ts';
import { isErrno } from './durable-files.ts';

/** Null for errors that no system call has made. */
export function systemFailure(error: unknown): QuorumshiftError | null {
  if (error instanceof QuorumshiftError || !(error instanceof Error)) return null;
  if (!('syscall' in error) || typeof error.syscall !== 'string') return null;
  const { syscall: action } = error;
  const subject = subjectOf(error);
  if (action === 'mkdir' && (isErrno(error, 'EEXIST') || isErrno(error, 'ENOTDIR'))) {
    return fail('path.file-in-way', { path: subject }, { cause: error });
  }
  if (action === 'listen' || action === 'bind') return listenFailure(subject, error);
  // Node's message continues with the call and the path.
  const [reason = error.message] = error.message.split(', ');
  const tooMany = isErrno(error, 'EMFILE') || isErrno(error, 'ENFILE');
  const code = tooMany ? 'io.too-many-open-files' : 'io.failed';
  return fail(code, { action, path: subject, reason }, { cause: error });
}

/** @param address as it was configured */
export function listenFailure(address: string, cause: unknown): QuorumshiftError {
  const taken = isErrno(cause, 'EADDRINUSE');
  const reason = taken ? 'another process listens there' : messageOf(cause);
  return fail('listen.failed', { address, reason }, { cause });
}

/** The path, or the address of a socket; calls on an open file name neither. */
function subjectOf(error: Error): string {
  if ('path' in error && typeof error.path === 'string') return error.path;
  if (!('address' in error) || typeof error.address !== 'string') return 'an open file';
  return 'port' in error && Number(error.port) > 0
    ? `${error.address}:${String(error.port)}`
    : error.address;
}
