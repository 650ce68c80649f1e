/** The API's own metrics, in Prometheus' text format. */
import type { FastifyReply, FastifyRequest } from 'fastify';
import pTimeout from 'p-timeout';
import {
  collectDefaultMetrics,
  Gauge,
  Histogram,
  Registry,
  type GaugeConfiguration,
} from 'prom-client';

import { runKinds, type Overview } from '../client/temporal/overview.ts';
import { scopeText, type Freeze } from '../core/migration/freezes.ts';
import type { ClusterHealth } from '../schemas/http/cluster-health.ts';

const msPerSecond = 1000;
/** Prometheus gives up a scrape after 10 s by default. */
const readMs = 7_000;
/**
 * The buckets of a request's duration, in seconds. They range from a memory read to a request that
 * no control worker picks up.
 */
const requestBuckets = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 15];

export class ApiMetrics {
  readonly #registry = new Registry();
  readonly #requests: Histogram<'method' | 'route' | 'status'>;

  constructor(measured: { streams(): number; requests(): number; operations(): number }) {
    const registers = [this.#registry];
    collectDefaultMetrics({ register: this.#registry });
    // These gauges are named like counters. Each is the sum of another gauge.
    for (const kind of ['handles', 'requests', 'resources']) {
      this.#registry.removeSingleMetric(`nodejs_active_${kind}_total`);
    }
    this.#requests = new Histogram({
      name: 'quorumshift_api_request_seconds',
      help: 'Time from a request to its response, by route',
      labelNames: ['method', 'route', 'status'],
      buckets: requestBuckets,
      registers,
    });
    const gauge = (name: string, help: string, value: () => number) =>
      new Gauge({
        name: `quorumshift_api_${name}`,
        help,
        registers,
        collect() {
          this.set(value());
        },
      });
    gauge('streams', 'Open event streams', () => measured.streams());
    gauge('requests_under_way', 'Requests in progress', () => measured.requests());
    gauge('operations_under_way', 'Changes in progress', () => measured.operations());
  }

  /**
   * Reports the runs that are in progress or wait for an operator. They are read for each scrape.
   */
  showRuns(read: () => Promise<Overview>): void {
    const registers = [this.#registry];
    const overview = inTime(read);
    addGauge({
      name: 'quorumshift_temporal_up',
      help: 'Whether Temporal reports the runs in progress',
      registers,
      async collect() {
        this.set((await overview()) === null ? 0 : 1);
      },
    });
    addGauge({
      name: 'quorumshift_runs',
      help: 'Migrations and rollouts in progress; members of a rollout are not counted separately',
      labelNames: ['kind'],
      registers,
      async collect() {
        const seen = await overview();
        this.reset();
        if (seen === null) return;
        for (const kind of runKinds) this.set({ kind }, 0);
        for (const { kind } of seen.runs) this.inc({ kind });
      },
    });
    addGauge({
      name: 'quorumshift_waiting',
      help: 'Migrations and rollouts that wait for an operator, by reason',
      labelNames: ['kind', 'waits'],
      registers,
      async collect() {
        const seen = await overview();
        this.reset();
        for (const { kind, waits } of seen?.waiting ?? []) this.inc({ kind, waits });
      },
    });
    addGauge({
      name: 'quorumshift_run_waits',
      help: '1 for each migration or rollout that waits, for any reason',
      labelNames: ['kind', 'name', 'waits'],
      registers,
      async collect() {
        const seen = await overview();
        this.reset();
        for (const { kind, name, state } of seen?.runs ?? []) {
          const waits = /^waiting-(.+)/.exec(state ?? '')?.[1];
          if (waits !== undefined) this.set({ kind, name, waits }, 1);
        }
        for (const { kind, name, waits } of seen?.waiting ?? []) this.set({ kind, name, waits }, 1);
      },
    });
  }

  /** Reports the rollouts that were terminated or lost. */
  showLostRollouts(read: () => Promise<readonly { workflowId: string; cause: string }[]>): void {
    const rollouts = inTime(read);
    addGauge({
      name: 'quorumshift_rollout_interrupted',
      help: '1 for each rollout whose workflow was terminated or lost',
      labelNames: ['kind', 'name', 'cause'],
      registers: [this.#registry],
      async collect() {
        const seen = await rollouts();
        this.reset();
        for (const { workflowId, cause } of seen ?? []) {
          const [kind = '', name = ''] = workflowId.split('/');
          this.set({ kind, name, cause }, 1);
        }
      },
    });
  }

  /** @param read returns the standing freezes */
  showFreezes(read: () => Promise<readonly Freeze[]>): void {
    const freezes = inTime(read);
    addGauge({
      name: 'quorumshift_freeze_standing',
      help: '1 for each freeze that is in effect',
      labelNames: ['id', 'scope'],
      registers: [this.#registry],
      async collect() {
        const seen = await freezes();
        this.reset();
        for (const one of seen ?? []) this.set({ id: one.id, scope: scopeText(one) }, 1);
      },
    });
  }

  /** Reports what is stored about each cluster. A value that is unknown has no series. */
  showClusters(read: () => Promise<readonly ClusterHealth[]>): void {
    const clusters = inTime(read);
    const gauge = (
      name: string,
      help: string,
      valueOf: (row: ClusterHealth) => number | null | undefined,
    ) =>
      addGauge({
        name: `quorumshift_cluster_${name}`,
        help,
        labelNames: ['cluster'],
        registers: [this.#registry],
        async collect() {
          const seen = await clusters();
          this.reset();
          for (const row of seen ?? []) {
            const value = valueOf(row);
            if (value != null) this.set({ cluster: row.cluster }, value);
          }
        },
      });
    const time = (name: string, help: string, msOf: (row: ClusterHealth) => number | null) =>
      gauge(`${name}_timestamp_seconds`, help, (row) => {
        const ms = msOf(row);
        return ms && ms / msPerSecond;
      });
    gauge('problems', 'Problems of its last check; 1 before the first', (row) =>
      row.checkedMs === null ? 1 : row.problems.length,
    );
    gauge('size_bytes', 'Size of all members', (row) => row.usage?.bytes);
    gauge(
      'reclaimable_bytes',
      'What a compaction would free',
      (row) => row.usage?.reclaimableBytes,
    );
    gauge('last_freed_bytes', 'What its last rollout has freed', ({ lastResult }) => {
      const { totals } = lastResult ?? {};
      return totals && (totals.freedBytes ?? 0);
    });
    gauge('last_downtime_seconds', 'The longest stop of its last rollout', ({ lastResult }) => {
      const { totals } = lastResult ?? {};
      return totals && (totals.longestDowntimeMs ?? 0) / msPerSecond;
    });
    time(
      'last_success',
      'When a rollout last finalized it; 0 if none has',
      (row) => row.lastSuccessMs ?? 0,
    );
    time('last_due', 'When one of its schedules last started a run', (row) => row.lastDueMs);
    time(
      'credential_expiry',
      'When its first token or certificate expires',
      (row) => row.expiresMs,
    );
  }

  /** Reports the runs that each schedule has missed or skipped. */
  showSchedules(
    read: () => Promise<readonly { schedule: string; missed: number; skipped?: number }[]>,
  ): void {
    const schedules = inTime(read);
    addGauge({
      name: 'quorumshift_schedule_skipped_runs',
      help: 'Runs that were skipped because of a freeze, a hold or another rollout',
      labelNames: ['schedule'],
      registers: [this.#registry],
      async collect() {
        const seen = await schedules();
        this.reset();
        for (const { schedule, skipped = 0 } of seen ?? []) this.set({ schedule }, skipped);
      },
    });
    addGauge({
      name: 'quorumshift_schedule_missed_runs',
      help: 'Runs that the schedule has missed since it was created',
      labelNames: ['schedule'],
      registers: [this.#registry],
      async collect() {
        const seen = await schedules();
        this.reset();
        for (const { schedule, missed } of seen ?? []) this.set({ schedule }, missed);
      },
    });
  }

  readonly observe = async (request: FastifyRequest, reply: FastifyReply): Promise<void> => {
    const route = request.routeOptions.url ?? 'none';
    const status = String(reply.statusCode);
    const seconds = reply.elapsedTime / msPerSecond;
    this.#requests.observe({ method: request.method, route, status }, seconds);
  };

  get contentType(): string {
    return this.#registry.contentType;
  }

  text(): Promise<string> {
    return this.#registry.metrics();
  }
}

/**
 * Wraps a read so that it returns null if it fails or is late. Gauges and scrapes share the read in
 * progress, so an unreachable server gets only one read at a time.
 */
function inTime<Answer>(read: () => Promise<Answer>): () => Promise<Answer | null> {
  let reading: Promise<Answer | null> | null = null;
  return () => {
    reading ??= read()
      .catch(() => null)
      .finally(() => (reading = null));
    return pTimeout(reading, { milliseconds: readMs, fallback: () => null });
  };
}

/** The gauge registers itself with the registry in its options. */
function addGauge<Label extends string>(options: GaugeConfiguration<Label>): Gauge<Label> {
  return new Gauge(options);
}
