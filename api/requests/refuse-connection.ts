/** Responds to bytes that are not an HTTP request, or to a request whose headers are too large. */
import type { Socket } from 'node:net';
import { STATUS_CODES } from 'node:http';

import { fail, type QuorumshiftError } from '../../core/errors.ts';
import { limits } from '../limits.ts';
import { problemOf, problemType } from '../problems.ts';

/** Time to read the response. Closing at once with unread bytes pending would discard it. */
const lingerMs = 2_000;

export function refuseConnection(error: NodeJS.ErrnoException, socket: Socket): void {
  // Browsers connect in advance, and would take a response for that to their next request.
  const isUnused = socket.bytesRead === 0;
  if (error.code === 'ECONNRESET' || !socket.writable || isUnused) {
    socket.destroy();
    return;
  }
  const problem = problemOf(refusal(error), { instance: 'connection', address: '' });
  const body = JSON.stringify(problem);
  const head = [
    `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status] ?? ''}`,
    `content-type: ${problemType}`,
    `content-length: ${Buffer.byteLength(body)}`,
    'connection: close',
  ];
  socket.end(`${head.join('\r\n')}\r\n\r\n${body}`);
  // A client that does not close the connection would keep its request slot.
  const timer = setTimeout(() => socket.destroy(), lingerMs);
  socket.once('close', () => clearTimeout(timer));
}

function refusal({ code }: NodeJS.ErrnoException): QuorumshiftError {
  if (code === 'HPE_HEADER_OVERFLOW') {
    return fail('request.headers-too-large', { bytes: limits.headerBytes });
  }
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') {
    const reason = `it did not arrive completely within ${limits.requestMs / 1000} s`;
    return fail('request.invalid', { reason });
  }
  return fail('request.invalid', { reason: 'it is not an HTTP request' });
}
