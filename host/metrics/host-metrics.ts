/**
 * The storage host's metrics, in Prometheus' text format at /metrics: on a port of the loopback
 * interface, or on a unix socket. They are served only if the configuration names an address.
 */
import { chmod } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import type { ListenOptions } from 'node:net';

import {
  Counter,
  Gauge,
  Histogram,
  Registry,
  type CounterConfiguration,
  type GaugeConfiguration,
} from 'prom-client';

import { hasCode } from '../../core/errors.ts';
import { alarmName } from '../../core/migration/host-alarms.ts';
import type { HostConfig } from '../../schemas/host-config.ts';
import { listenFailure } from '../../storage/files/system-errors.ts';
import type { PauseTotal } from '../../storage/replication/writer-pauses.ts';
import type { ServedReplicas } from '../replicas/find-replica.ts';
import { ServedReplica } from '../replicas/served-replica.ts';
import type { HostActivity } from './host-activity.ts';

const msPerSecond = 1000;
/** In seconds, from a fast disk's sync to a delay that disturbs elections. */
const appendBuckets = [5e-4, 1e-3, 2.5e-3, 5e-3, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5];

export type MetricsPlace = NonNullable<HostConfig['metrics']>;

interface Measured {
  readonly replicas: ServedReplicas;
  readonly activity: HostActivity;
  readonly alarmsOf?: (replica: string) => Promise<readonly string[]>;
}

export class HostMetrics {
  readonly #registry = new Registry();
  readonly #appends: Histogram<'replica'>;
  #server: Server | null = null;

  constructor() {
    this.#appends = new Histogram({
      name: 'quorumshift_host_append_seconds',
      help: 'Time from receiving an append to acknowledging it',
      labelNames: ['replica'],
      buckets: appendBuckets,
      registers: [this.#registry],
    });
  }

  /** Records an append of this replica. */
  appendsOf(replica: string): (ms: number) => void {
    let series: Histogram.Internal<'replica'> | null = null;
    return (ms) => {
      series ??= this.#appends.labels(replica);
      series.observe(ms / msPerSecond);
    };
  }

  /**
   * Registers the metrics, and serves them over HTTP on a port or a Unix socket.
   * @throws `listen.failed` when nothing can listen there
   */
  async listen(place: MetricsPlace, measured: Measured): Promise<void> {
    describe(this.#registry, measured);
    const server = createServer((request, response) => {
      void this.#answer(request.url).then(({ status, type, body }) => {
        response.writeHead(status, { 'content-type': type });
        response.end(body);
      });
    });
    const at: ListenOptions =
      'port' in place
        ? { host: place.address ?? '127.0.0.1', port: place.port }
        : { path: place.socket };
    const mask = process.umask(0o177);
    try {
      await new Promise<void>((resolve, reject) => {
        server.once('error', reject);
        server.listen(at, resolve);
      });
    } catch (cause) {
      throw listenFailure(placeText(place), cause);
    } finally {
      process.umask(mask);
    }
    if ('socket' in place) await chmod(place.socket, Number.parseInt(place.mode, 8));
    this.#server = server;
  }

  async stop(): Promise<void> {
    const server = this.#server;
    if (server === null) return;
    server.closeAllConnections();
    await new Promise<void>((resolve) => server.close(() => resolve()));
  }

  async #answer(url: string | undefined) {
    if (url !== '/metrics') {
      return { status: 404, type: 'text/plain', body: 'Metrics are served at /metrics.\n' };
    }
    try {
      const body = await this.#registry.metrics();
      return { status: 200, type: this.#registry.contentType, body };
    } catch (error) {
      return { status: 500, type: 'text/plain', body: `${String(error)}\n` };
    }
  }
}

function placeText(place: MetricsPlace): string {
  return 'port' in place ? `${place.address ?? '127.0.0.1'}:${place.port}` : place.socket;
}

/** Creates a gauge, which registers itself with the registry in its options. */
function gauge<Label extends string>(options: GaugeConfiguration<Label>): Gauge<Label> {
  return new Gauge(options);
}

function counter<Label extends string>(options: CounterConfiguration<Label>): Counter<Label> {
  return new Counter(options);
}

/**
 * Percentile gauges, exposed as a Prometheus summary, because only that type may have `quantile`.
 */
function summary<Label extends string>(options: GaugeConfiguration<Label>): void {
  Object.assign(new Gauge(options), { type: 'summary' });
}

/** Registers the metrics. The values are read at each scrape. */
function describe(registry: Registry, { replicas, activity, alarmsOf }: Measured): void {
  const registers = [registry];
  const served = () =>
    [...replicas].filter((entry): entry is [string, ServedReplica] => {
      return entry[1] instanceof ServedReplica;
    });
  const whole = (name: string, help: string, value: () => number) =>
    gauge({
      name: `quorumshift_host_${name}`,
      help,
      registers,
      collect() {
        this.set(value());
      },
    });
  whole(
    'open_sessions',
    'Replicas whose client has a session',
    () => served().filter(([, replica]) => replica.hasSession).length,
  );
  whole('write_streams', 'Open write streams', () => activity.writeStreams);
  whole(
    'snapshot_streams',
    'Snapshot reads and writes in progress',
    () => activity.snapshotStreams,
  );
  counter({
    name: 'quorumshift_host_file_syncs_total',
    help: 'fsyncs and synced writes of the file layer, without those of RocksDB and SQLite',
    registers,
    collect() {
      this.reset();
      this.inc(activity.fileSyncs);
    },
  });
  summary({
    name: 'quorumshift_host_event_loop_delay_seconds',
    help: 'Event loop delay over the last 10 to 20 seconds',
    labelNames: ['quantile'],
    registers,
    collect() {
      const { p50Ms, p99Ms, maxMs } = activity.eventLoopDelay;
      for (const [quantile, ms] of [
        ['0.5', p50Ms],
        ['0.99', p99Ms],
        ['1', maxMs],
      ] as const) {
        this.set({ quantile }, ms / msPerSecond);
      }
    },
  });
  describeReplicas(registers, { replicas, served, alarmsOf });
  describePauses(registers, served);
}

function describePauses(
  registers: Registry[],
  served: () => readonly [string, ServedReplica][],
): void {
  const byReason = (name: string, help: string, value: (total: PauseTotal) => number): Counter =>
    counter({
      name,
      help,
      labelNames: ['replica', 'reason'],
      registers,
      collect() {
        this.reset();
        for (const [replica, { pauses }] of served()) {
          for (const total of pauses.totals)
            this.inc({ replica, reason: total.reason }, value(total));
        }
      },
    });
  byReason(
    'quorumshift_host_write_pauses_total',
    'How often a migration has held the writers: cut, join, check, cutover, detach',
    ({ count }) => count,
  );
  byReason(
    'quorumshift_host_write_pause_seconds_total',
    'How long a migration has held the writers',
    ({ totalMs }) => totalMs / msPerSecond,
  );
}

function describeReplicas(
  registers: Registry[],
  of: {
    readonly replicas: ServedReplicas;
    readonly served: () => readonly [string, ServedReplica][];
    readonly alarmsOf: Measured['alarmsOf'];
  },
): void {
  gauge({
    name: 'quorumshift_host_replica_served',
    help: '1 if the replica is served, 0 if it is refused',
    labelNames: ['replica'],
    registers,
    collect() {
      this.reset();
      for (const [replica, found] of of.replicas) {
        // A replica that its process owns has no fault.
        if (hasCode(found, 'replica.with-process')) continue;
        this.set({ replica }, found instanceof ServedReplica ? 1 : 0);
      }
    },
  });
  gauge({
    name: 'quorumshift_host_alarm',
    help: '1 while the replica has this alarm, such as rollback target lost or primary damaged',
    labelNames: ['replica', 'alarm'],
    registers,
    async collect() {
      this.reset();
      for (const replica of of.replicas.keys()) {
        for (const alarm of (await of.alarmsOf?.(replica)) ?? [])
          this.set({ replica, alarm: alarmName(alarm) }, 1);
      }
    },
  });
  gauge({
    name: 'quorumshift_host_replica_dual',
    help: '1 during dual write',
    labelNames: ['replica'],
    registers,
    collect() {
      this.reset();
      for (const [replica, { mirror }] of of.served()) {
        this.set({ replica }, mirror.sides.mirror === null ? 0 : 1);
      }
    },
  });
  counter({
    name: 'quorumshift_host_appended_entries_total',
    help: 'Entries acknowledged',
    labelNames: ['replica'],
    registers,
    collect() {
      this.reset();
      for (const [replica, found] of of.served()) {
        this.inc({ replica }, Number(found.appendedEntries));
      }
    },
  });
  summary({
    name: 'quorumshift_host_recent_seconds',
    help: 'Percentiles of the last minute: append, its part on the primary and on the mirror, and how much longer the mirror took',
    labelNames: ['replica', 'of', 'quantile'],
    registers,
    collect() {
      this.reset();
      for (const [replica, found] of of.served()) {
        for (const [kind, { count, p50Ms, p99Ms }] of Object.entries(found.latencies())) {
          if (count === 0) continue;
          this.set({ replica, of: kind, quantile: '0.5' }, p50Ms / msPerSecond);
          this.set({ replica, of: kind, quantile: '0.99' }, p99Ms / msPerSecond);
        }
      }
    },
  });
}
