/** A worker's connection to Temporal. */
import { loadClientConnectConfig } from '@temporalio/envconfig';
import { NativeConnection } from '@temporalio/worker';

import type { Log } from '../../core/log.ts';
import { requireListening } from './require-listening.ts';
import { connectClient, unavailable, type TemporalTarget } from './temporal-connection.ts';
import { installRuntime } from './temporal-runtime.ts';

/** Addresses of this machine. There gzip, the SDK's default, only costs both sides time. */
const nearby = /^(localhost|127\.[\d.]+|\[::1\]):\d+$/;

/**
 * @param metricsPort the port on 127.0.0.1 where Prometheus finds the metrics of the process's
 *   workers
 * @throws `temporal.unavailable`, `metrics.not-served`
 */
export async function connectWorker(
  target: TemporalTarget,
  log: Log,
  metricsPort?: number,
): Promise<NativeConnection> {
  // The workers' own connection waits for half a minute if a server hangs.
  await requireListening(target.address);
  await (await connectClient(target)).connection.close();
  const { connectionOptions } = loadClientConnectConfig();
  const { tls, apiKey, metadata } = connectionOptions;
  installRuntime(log, metricsPort);
  let connection: NativeConnection;
  try {
    connection = await NativeConnection.connect({
      address: target.address,
      ...(nearby.test(target.address) && { grpcCompression: { codec: 'none' } }),
      ...(tls !== undefined && tls !== null && { tls }),
      ...(typeof apiKey === 'string' && { apiKey }),
      ...(metadata !== undefined && { metadata }),
    });
  } catch (cause) {
    throw unavailable(target.address, cause);
  }
  try {
    // Workers would also look up the namespace, but their error for a missing one is not helpful.
    await connection.workflowService.describeNamespace({ namespace: target.namespace });
  } catch (error) {
    await connection.close();
    throw unavailable(target.address, error);
  }
  return connection;
}
