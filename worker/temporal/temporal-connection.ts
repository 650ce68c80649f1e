/**
 * Connects clients to Temporal. Workers use worker-connection.ts, because their package is large.
 */
import { Client, Connection, isGrpcServiceError, ServiceError } from '@temporalio/client';
import { NamespaceNotFoundError } from '@temporalio/common';

import { messageOf } from '../../core/errors.ts';
import { callDeadlines } from './call-deadlines.ts';
import { callRetries } from './call-retries.ts';
import { clientConnectionOptions } from './certificates.ts';
import { proxyChannelArgs, proxyVariableFor } from './grpc-proxy.ts';
import { temporalTarget, unanswered, unavailable, type TemporalTarget } from './temporal-target.ts';

export { temporalTarget, unavailable, type TemporalTarget };

/**
 * How long to wait for a connection. A process that starts together with its server gives the
 * server a moment.
 */
const connectTimeoutMs = 5_000;

/**
 * Makes a client reconnect soon. By default, gRPC backs off for up to two minutes while a server is
 * down, and fails every call until then, even if the server is back.
 */
const reconnectArgs = { 'grpc.max_reconnect_backoff_ms': 2_000 };

/**
 * A page of a history may exceed gRPC's default of 4 MiB. The SDK means to allow this size, but
 * omits the option's prefix.
 */
const sizeArgs = { 'grpc.max_receive_message_length': 128 * 1024 * 1024 };

/**
 * Connects to Temporal.
 * @param withinMs a server that does not respond within this time is reported as unavailable
 * @param readMs the deadline of a call that only describes, lists or counts
 * @throws `temporal.unavailable`
 */
export async function connectClient(
  target: TemporalTarget = temporalTarget(),
  withinMs = connectTimeoutMs,
  { readMs }: { readonly readMs?: number } = {},
): Promise<Client> {
  const { address, namespace } = target;
  const begunMs = performance.now();
  try {
    const configured = clientConnectionOptions();
    const channelArgs = {
      ...configured.channelArgs,
      ...reconnectArgs,
      ...sizeArgs,
      ...proxyChannelArgs(address),
    };
    const options = { ...configured, address, channelArgs, connectTimeout: withinMs };
    const interceptors = [callDeadlines(readMs), ...callRetries];
    const connection = await Connection.connect({ ...options, interceptors });
    return new Client({ connection, namespace });
  } catch (cause) {
    const proxy = proxyVariableFor(address);
    if (proxy !== null) {
      const reason = `the connection failed through the proxy that ${proxy} names (list the server in NO_PROXY to connect directly)`;
      throw unavailable(address, new Error(`${reason}: ${messageOf(cause)}`, { cause }));
    }
    // gRPC's message mentions a deadline, which means nothing to the user.
    const isLate = performance.now() - begunMs >= withinMs;
    throw isLate ? unanswered(address, withinMs) : unavailable(address, cause);
  }
}

/**
 * Converts an error of Temporal or the connection to a registry error. Other errors are unchanged.
 */
export function temporalFailure({ address }: TemporalTarget, error: unknown): unknown {
  if (error instanceof NamespaceNotFoundError) return unavailable(address, error);
  if (!(error instanceof ServiceError) && !isGrpcServiceError(error)) return error;
  const cause = isGrpcServiceError(error) ? error : error.cause;
  return unavailable(address, isGrpcServiceError(cause) ? new Error(cause.details) : error);
}
