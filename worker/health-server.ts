/**
 * `/healthz`, `/readyz` and `/metrics` of an agent or a control worker. Temporal's SDK serves its
 * metrics only on a port of its own, so it gets one on the loopback interface, and its page is
 * appended to ours.
 */
import { once } from 'node:events';
import { createServer, get, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

import type { NativeConnection } from '@temporalio/worker';
import pTimeout from 'p-timeout';

import { fail, messageOf } from '../core/errors.ts';
import { newestConnection } from './temporal/worker-connection.ts';

export interface Listen {
  readonly host: string;
  readonly port: number;
}

export interface Watched {
  readonly connection: NativeConnection;
  readonly namespace: string;
  /** More metrics, in Prometheus' text format. */
  readonly metrics?: () => Promise<string>;
}

/** Well within the 10 s after which Prometheus gives up a scrape. */
const patienceMs = 3_000;

/** Null if the options name no place. @throws `metrics.not-served` */
export async function serveHealth(options: {
  readonly listen?: Listen | undefined;
  readonly metricsPort?: number | undefined;
}): Promise<HealthServer | null> {
  const { metricsPort: port, listen = port === undefined ? null : { host: '127.0.0.1', port } } =
    options;
  return listen && HealthServer.start(listen);
}

export class HealthServer {
  /** For `connectWorker`. */
  readonly sdkPort: number;
  readonly #server: Server;
  #watched: Watched | null = null;

  private constructor(sdkPort: number) {
    this.sdkPort = sdkPort;
    this.#server = createServer((request, response) => {
      void this.#answer(request.url?.split('?')[0])
        .catch((error: unknown) => [500, `${messageOf(error)}\n`] as const)
        .then(([status, body]) => {
          response.writeHead(status, { 'content-type': 'text/plain; version=0.0.4' }).end(body);
        });
    });
  }

  /** Alive from now on, and ready after {@link watch}. @throws `metrics.not-served` */
  static async start({ host, port }: Listen): Promise<HealthServer> {
    const health = new HealthServer(await freePort());
    await once(health.#server.listen(port, host).unref(), 'listening').catch((cause: unknown) => {
      const details = { address: `${host}:${port}`, reason: messageOf(cause) };
      throw fail('metrics.not-served', details, { cause });
    });
    return health;
  }

  watch(watched: Watched): void {
    this.#watched = watched;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  async #answer(path: string | undefined): Promise<readonly [number, string]> {
    if (path === '/healthz') return [200, 'alive\n'];
    if (path === '/readyz') {
      return (await this.#isReady()) ? [200, 'ready\n'] : [503, 'not connected to Temporal\n'];
    }
    if (path !== '/metrics') return [404, 'try /healthz, /readyz or /metrics\n'];
    const [isReady, own = '', sdk] = await Promise.all([
      this.#isReady(),
      this.#watched?.metrics?.(),
      pageAt(this.sdkPort),
    ]);
    const help = 'Whether this process has started and reaches Temporal';
    return [200, gaugeText('quorumshift_worker_ready', help, [['', Number(isReady)]]) + own + sdk];
  }

  async #isReady(): Promise<boolean> {
    if (this.#watched === null) return false;
    const { namespace } = this.#watched;
    const connection = newestConnection(this.#watched.connection);
    const asked = connection.withDeadline(Date.now() + patienceMs, () =>
      connection.workflowService.describeNamespace({ namespace }),
    );
    // The SDK retries a call beyond its deadline.
    return pTimeout(asked, { milliseconds: patienceMs, fallback: () => false }).then(
      Boolean,
      () => false,
    );
  }
}

/** @param series the labels with their braces, or nothing, and the value */
export function gaugeText(
  name: string,
  help: string,
  series: readonly (readonly [labels: string, value: number])[],
): string {
  const lines = series.map(([labels, value]) => `${name}${labels} ${value}\n`);
  return `# HELP ${name} ${help}\n# TYPE ${name} gauge\n${lines.join('')}`;
}

/** Empty until the SDK has started. */
function pageAt(port: number): Promise<string> {
  return new Promise((resolve) => {
    const where = { host: '127.0.0.1', port, path: '/metrics', agent: false };
    get({ ...where, signal: AbortSignal.timeout(patienceMs) }, (response) => {
      text(response).then(resolve, () => resolve(''));
    }).once('error', () => resolve(''));
  });
}

async function freePort(): Promise<number> {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), 'close');
  return port;
}
