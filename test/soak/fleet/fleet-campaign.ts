/**
 * Rolls out a fleet of simulated machines with the real workflows on a real Temporal server. Some
 * clusters fail until the failure budget stops the rollout, and an emergency stop follows later.
 * The findings come from the agents' log and the server's histories.
 */
import { setTimeout as delay } from 'node:timers/promises';

import type { Client } from '@temporalio/client';

import type { FleetClient } from '../../../client/temporal/fleet-client.ts';
import type { ClusterRollout } from '../../../schemas/cluster-rollout.ts';
import { rolloutPolicySchema } from '../../../schemas/rollout-policy.ts';
import { eventually } from '../../e2e/support/migration-environment.ts';
import { readActivityLog, type LogFindings } from '../activity-log.ts';
import { busySeconds } from '../activity-log.ts';
import { clusterNames, placed, SimulatedFleet, simulatedRollouts } from './simulated-fleet.ts';
import { advisedForm } from '../../e2e/support/advised-resume.ts';

export interface CampaignOptions {
  readonly bin: string;
  readonly replicas: number;
  readonly clusters: number;
  readonly machines: number;
  /** How many clusters migrate at once. */
  readonly window: number;
  readonly perMachine: number;
  /** How many clusters fail until they are repaired. The failure budget is one less. */
  readonly doomed: number;
  readonly failingShare: number;
  readonly seed: number;
  /** A wait that takes longer fails with an error that names its condition. */
  readonly patienceMs: number;
  readonly log: (line: string) => void;
}

export interface HistorySizes {
  readonly runs: number;
  readonly mostEvents: number;
  readonly mostBytes: number;
}

export interface CampaignFindings {
  readonly log: LogFindings;
  readonly seconds: number;
  /** The time from the emergency stop's call to the beginning of the last step. */
  readonly stopDelayMs: number;
  /** Resident memory of the control worker over time, MiB. */
  readonly controlMiB: readonly number[];
  /** By workflow type. */
  readonly histories: Readonly<Record<string, HistorySizes>>;
  readonly failedClusters: number;
  /** Activities per second, of the fleet while nothing held it and of no-op child workflows. */
  readonly rates: { readonly fleet: number; readonly noop: number };
}

/** Enough child workflows to measure a rate. */
const noopChildren = 20;

const entries = 20;

/** Once the budget is spent, no cluster may begin for so long. */
const quietMs = 5_000;

/** A fleet that has begun no step for so long has stopped. */
const stillMs = 10_000;

export class FleetCampaign {
  readonly #options: CampaignOptions;
  readonly #fleet: SimulatedFleet;
  readonly #rollouts: readonly ClusterRollout[];

  static async run(options: CampaignOptions): Promise<CampaignFindings> {
    const { bin, doomed, failingShare, seed, log } = options;
    const rollouts = rolloutsOf(options);
    const fleet = await SimulatedFleet.start({
      bin,
      log,
      machines: { failingShare, seed, entries, machines: placed(rollouts) },
      // These clusters are in the second wave.
      doomed: rollouts.slice(1, 1 + doomed).map(({ cluster }) => cluster),
    });
    try {
      return await new FleetCampaign(options, fleet, rollouts).#run();
    } finally {
      await fleet.close();
    }
  }

  private constructor(
    options: CampaignOptions,
    fleet: SimulatedFleet,
    rollouts: readonly ClusterRollout[],
  ) {
    this.#options = options;
    this.#fleet = fleet;
    this.#rollouts = rollouts;
  }

  async #run(): Promise<CampaignFindings> {
    const { log, clusters, window } = this.#options;
    const { client, temporal, logFile, controlMiB } = this.#fleet;
    const snapshot = await this.#fleet.snapshot(this.#rollouts);
    const startedMs = Date.now();
    const [first] = this.#rollouts;
    if (first === undefined) throw new Error('a fleet has a cluster');
    const { policy, rolloutId, requestedBy } = first;
    await client.start({ fleet: 'sim', rolloutId, snapshot, policy, requestedBy });
    const failedClusters = await this.#untilBudgetStops(client);
    await this.#fleet.mend();
    await client.resume('sim');
    const { stopDelayMs, resumedAtMs } = await this.#stopInTheMiddle(client, clusters);
    await this.#untilEnded(client);
    const result = await client.result('sim');
    if (result.outcome !== 'finalized') throw new Error(JSON.stringify(result));
    const seconds = (Date.now() - startedMs) / 1000;
    const memory = [...controlMiB];
    log(`all ${clusters} clusters are finalized after ${seconds.toFixed(0)} s`);
    const hosts = new Map(
      this.#rollouts.map(({ cluster, members }) => [cluster, members.map(({ host }) => host)]),
    );
    const histories = await historySizes(temporal);
    const found = await readActivityLog(logFile, hosts, resumedAtMs);
    const activities = Math.round(found.activities / clusters);
    const children = Math.max(window, noopChildren);
    await this.#fleet.startNoops();
    const noopSeconds = await this.#fleet.noop({
      workflowId: 'noop',
      children,
      window,
      activities,
    });
    return {
      log: found,
      rates: {
        fleet: found.activities / busySeconds(found.beganAtMs),
        noop: (children * activities) / noopSeconds,
      },
      seconds,
      stopDelayMs,
      controlMiB: memory,
      histories,
      failedClusters,
    };
  }

  /**
   * Waits until the doomed clusters have spent the budget, and returns how many failed. It checks
   * that no other cluster begins once the failures exceed the budget by one.
   */
  async #untilBudgetStops(client: FleetClient): Promise<number> {
    const { doomed, log } = this.#options;
    if (doomed === 0) return 0;
    const status = await this.#until(client, 'the budget is spent', ({ stage, counts }) => {
      return stage === 'budget-spent' && counts.moving === 0;
    });
    const { begun, failed } = status.counts;
    log(`the budget stopped it: ${failed} failed of ${begun} that had begun`);
    await delay(quietMs);
    const later = await this.#until(client, 'a status', () => true);
    if (later.counts.begun !== begun) throw new Error('a cluster began beyond the budget');
    return failed;
  }

  /** Stops and resumes the fleet. Returns the stop's delay and the time of the resume. */
  async #stopInTheMiddle(client: FleetClient, clusters: number) {
    const { log } = this.#options;
    await this.#until(client, 'a quarter of it is done', ({ counts }) => {
      return counts.finalized >= clusters / 4;
    });
    const calledMs = Date.now();
    await client.stop('sim', 'a drill');
    const acceptedMs = Date.now() - calledMs;
    const stopDelayMs = (await this.#untilStill(calledMs)) - calledMs;
    log(
      `emergency stop: accepted after ${acceptedMs} ms, the last step began after ${stopDelayMs} ms`,
    );
    const form = await advisedForm(client, 'sim');
    const resumedAtMs = Date.now();
    await client.resume('sim', form);
    return { stopDelayMs, resumedAtMs };
  }

  /**
   * Waits until no step has begun for `stillMs`, however long that takes.
   * @returns when the last step began; `sinceMs` if none has since
   */
  async #untilStill(sinceMs: number): Promise<number> {
    let lastMs = sinceMs;
    do {
      await delay(Math.max(0, lastMs + stillMs - Date.now()));
      const { stepsAtMs } = await readActivityLog(this.#fleet.logFile, new Map());
      lastMs = Math.max(lastMs, stepsAtMs.at(-1) ?? 0);
    } while (Date.now() < lastMs + stillMs);
    return lastMs;
  }

  async #untilEnded(client: FleetClient): Promise<void> {
    const { log, patienceMs } = this.#options;
    let shown = Date.now();
    await eventually(
      'the rollout has ended',
      async () => {
        await delay(1_000);
        const { run, status, failure } = await client.status('sim');
        if (failure !== null) throw new Error(failure);
        if (Date.now() - shown > 30_000 && status !== null) {
          shown = Date.now();
          const { counts, waiting } = status;
          log(`${JSON.stringify(counts)} ${waiting?.reason ?? ''}`);
        }
        const { kind } = status?.waiting ?? {};
        if (kind === 'budget' || kind === 'failed') throw new Error(JSON.stringify(status));
        return run === 'completed';
      },
      { limitMs: patienceMs },
    );
  }

  #until(
    client: FleetClient,
    what: string,
    holds: (status: NonNullable<Awaited<ReturnType<FleetClient['status']>>['status']>) => boolean,
  ) {
    return eventually(
      what,
      async () => {
        await delay(200);
        const { status, run, failure } = await client.status('sim');
        if (run !== 'running') throw new Error(`it has ended: ${run} ${failure ?? ''}`);
        return status !== null && holds(status) ? status : null;
      },
      { limitMs: this.#options.patienceMs },
    );
  }
}

function rolloutsOf(options: CampaignOptions): ClusterRollout[] {
  const { replicas, clusters, machines, window, perMachine, doomed, seed } = options;
  const policy = rolloutPolicySchema.parse({
    target: 'memory://new-{cluster}-{member}',
    waves: [{ name: 'canary', clusters: 1 }, { clusters: '10%' }, { clusters: '100%' }],
    concurrency: { clusters: window, perMachine },
    failureBudget: Math.max(0, doomed - 1),
    soakSeconds: 0,
    finalize: 'per-cluster',
  });
  const members = Math.max(1, Math.round(replicas / clusters));
  const rolloutId = `sim-${seed}`;
  const names = clusterNames('c', clusters);
  return simulatedRollouts({ names, members, machines, rolloutId, policy });
}

/**
 * Returns the number of runs and the largest history sizes for each workflow type, over every run
 * that the server knows.
 */
async function historySizes(client: Client): Promise<Record<string, HistorySizes>> {
  const sizes: Record<string, HistorySizes> = {};
  for await (const { type, historyLength, historySize = 0 } of client.workflow.list()) {
    const before = sizes[type] ?? { runs: 0, mostEvents: 0, mostBytes: 0 };
    sizes[type] = {
      runs: before.runs + 1,
      mostEvents: Math.max(before.mostEvents, historyLength),
      mostBytes: Math.max(before.mostBytes, historySize),
    };
  }
  return sizes;
}
