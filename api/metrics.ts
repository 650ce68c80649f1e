/** The API's own metrics, in Prometheus' text format. */
import type { FastifyReply, FastifyRequest } from 'fastify';
import {
  collectDefaultMetrics,
  Gauge,
  Histogram,
  Registry,
  type GaugeConfiguration,
} from 'prom-client';

import { runKinds, type Overview } from '../client/temporal/overview.ts';
import { withTimeLimit } from '../core/time/time-limit.ts';

const msPerSecond = 1000;
/** Prometheus gives up a scrape after 10 s by default. */
const readMs = 7_000;
/** In seconds, from a memory read to a request that no control worker picks up. */
const requestBuckets = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 15];

export class ApiMetrics {
  readonly #registry = new Registry();
  readonly #requests: Histogram<'method' | 'route' | 'status'>;

  constructor(measured: { streams(): number; requests(): number; operations(): number }) {
    const registers = [this.#registry];
    collectDefaultMetrics({ register: this.#registry });
    // These gauges are named like counters. Each is the sum of another gauge.
    for (const of of ['handles', 'requests', 'resources']) {
      this.#registry.removeSingleMetric(`nodejs_active_${of}_total`);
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
  }

  /** Reports the runs that each schedule has missed. */
  showSchedules(read: () => Promise<readonly { schedule: string; missed: number }[]>): void {
    const schedules = inTime(read);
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
 * Gives null if the read fails or is late. Gauges and scrapes share the read in progress, so a
 * server that is away gets only one at a time.
 */
function inTime<Answer>(read: () => Promise<Answer>): () => Promise<Answer | null> {
  let reading: Promise<Answer | null> | null = null;
  return () => {
    reading ??= read()
      .catch(() => null)
      .finally(() => (reading = null));
    return withTimeLimit(reading, readMs, () => null);
  };
}

/** The gauge registers itself with the registry in its options. */
function addGauge<Label extends string>(options: GaugeConfiguration<Label>): Gauge<Label> {
  return new Gauge(options);
}
