import { once } from 'node:events';
import { connect } from 'node:net';

import { proxyVariableFor } from './grpc-proxy.ts';
import { unavailable } from './temporal-target.ts';

/** A refusal takes one round trip. Anything slower is left to the deadline that follows. */
const refusedWithinMs = 300;

const reasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nothing listens there',
  ENOTFOUND: 'the host name does not resolve',
};

/**
 * Detects at once that nothing is listening. gRPC would retry until its deadline, and then report
 * only the deadline.
 * @param address `host:port`, or another name that gRPC knows, which is left to it
 * @returns whether a server is listening; also false if only gRPC can tell
 * @throws `temporal.unavailable`
 */
export async function requireListening(address: string): Promise<boolean> {
  const [, host, port] = /^(?:\[([\d:a-f.]+)\]|[^:/]+):(\d+)$/i.exec(address) ?? [];
  if (port === undefined || proxyVariableFor(address) !== null) return false;
  const socket = connect({ host: host ?? address.slice(0, -port.length - 1), port: Number(port) });
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(refusedWithinMs) });
    return true;
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    const reason = reasons[code];
    if (reason !== undefined) throw unavailable(address, new Error(reason, { cause: error }));
    return false;
  } finally {
    socket.destroy();
  }
}
