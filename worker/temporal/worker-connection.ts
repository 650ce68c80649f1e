/** A worker's connection to Temporal. */
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';

import type { TLSConfig } from '@temporalio/client';
import { NativeConnection, type Worker } from '@temporalio/worker';
import pTimeout from 'p-timeout';

import { messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { presentCertificates } from './certificates.ts';
import { connectConfig } from './connect-config.ts';
import { drainWithinMs } from './create-worker.ts';
import { drain } from './drain.ts';
import { requireListening } from './require-listening.ts';
import { connectClient, unavailable, type TemporalTarget } from './temporal-connection.ts';
import { installRuntime } from './temporal-runtime.ts';
import { warnOfVariables } from './temporal-variables.ts';

/** Addresses of this machine. There gzip, the SDK's default, only costs both sides time. */
const nearby = /^(localhost|127\.[\d.]+|\[::1\]):\d+$/;

/** How often a worker reads its certificates again. */
const certificatesEveryMs = 3_000;

/** How a connection with certificates was made. */
interface Origin {
  readonly target: TemporalTarget;
  readonly log: Log;
  readonly certificates: TLSConfig;
  /** The last connection that has taken its place for a worker. */
  newest?: NativeConnection;
}

const origins = new WeakMap<NativeConnection, Origin>();

/**
 * Opens the connection that workers use.
 * @param metricsPort the port on 127.0.0.1 where Prometheus finds the metrics of the process's
 *   workers
 * @throws `temporal.unavailable`, `metrics.not-served`
 */
export async function connectWorker(
  target: TemporalTarget,
  log: Log,
  metricsPort?: number,
): Promise<NativeConnection> {
  warnOfVariables((text) => log(text, {}, 'warn'));
  // The workers' own connection waits for half a minute if a server hangs.
  await requireListening(target.address);
  await (await connectClient(target)).connection.close();
  installRuntime(log, metricsPort);
  const certificates = presentCertificates();
  const connection = await connect(target);
  if (certificates !== null) origins.set(connection, { target, log, certificates });
  return connection;
}

/**
 * Runs the worker until it has drained. If its connection is from {@link connectWorker}, it gets a
 * new one whenever the certificates change. Its running tasks continue.
 */
export async function runWorker(worker: Worker): Promise<void> {
  const origin = worker.connection && origins.get(worker.connection);
  if (origin === undefined) return worker.run();
  const ended = new AbortController();
  const followed = followCertificates(worker, origin, ended.signal);
  try {
    await worker.run();
  } finally {
    ended.abort();
    // A worker that could not drain still holds it.
    await (await followed)?.close().catch(() => {});
  }
}

/**
 * Runs the workers until all have drained. If one fails, the others are stopped too.
 * @throws `worker.failed`
 */
export async function runWorkers(workers: readonly Worker[]): Promise<void> {
  const runs = workers.map(runWorker);
  try {
    await Promise.all(runs);
  } catch (error) {
    workers.forEach(drain);
    await pTimeout(Promise.allSettled(runs), { milliseconds: drainWithinMs, fallback: () => null });
    throw error;
  }
}

/** The connection, or one with newer certificates that a running worker has instead. */
export function newestConnection(connection: NativeConnection): NativeConnection {
  return origins.get(connection)?.newest ?? connection;
}

/**
 * Reconnects a worker whenever its certificates change.
 * @returns the last connection that it has made, which the caller closes
 */
async function followCertificates(
  worker: Worker,
  origin: Origin,
  signal: AbortSignal,
): Promise<NativeConnection | null> {
  const { target, log, certificates: first } = origin;
  const queue = worker.options.taskQueue;
  let used: TLSConfig | null = first;
  let own: NativeConnection | null = null;
  let problem = '';
  while (await delay(certificatesEveryMs, true, { signal }).catch(() => false)) {
    try {
      const present = presentCertificates();
      if (isDeepStrictEqual(present, used)) continue;
      const next = await connect(target);
      const isUsed = worker.getState() === 'RUNNING';
      if (isUsed) [worker.connection, origin.newest] = [next, next];
      await (isUsed ? own : next)?.close();
      if (!isUsed) break;
      [own, used, problem] = [next, present, ''];
      log(`the worker of ${queue} uses the new TLS certificates`);
    } catch (error) {
      const reason = messageOf(error);
      const text = `the worker of ${queue} keeps its TLS certificates, and retries the new ones`;
      if (reason !== problem) log(`${text}: ${reason}`, {}, 'warn');
      problem = reason;
    }
  }
  return own;
}

async function connect(target: TemporalTarget): Promise<NativeConnection> {
  const { tls, apiKey, metadata } = connectConfig().connectionOptions;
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
