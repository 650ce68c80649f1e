/** Converts operating system errors to registry errors, each with its remedy. */
import { constants } from 'node:os';

import { fail, hasCode, messageOf, QuorumshiftError } from '../../core/errors.ts';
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

/** RocksDB and SQLite report it only in words. */
const fullDiskText = /No space left on device|Disk quota exceeded|database or disk is full/i;

/** Whether the error, or a cause of it, is a lack of blocks, inodes or quota. */
export function isOutOfSpace(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  // Node 20 has no name for EDQUOT.
  const isOverQuota = 'errno' in error && error.errno === -constants.errno.EDQUOT;
  if (isErrno(error, 'ENOSPC') || isOverQuota || isOutOfSpace(error.cause)) return true;
  return hasCode(error, 'io.failed') && fullDiskText.test(error.message);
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
