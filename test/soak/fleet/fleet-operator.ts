/**
 * An operator who steers a fleet's rollout at random, while machines answer late and workflows are
 * terminated. Whatever was done, it then ends with every cluster finalized, and none failed.
 */
import { setTimeout as delay } from 'node:timers/promises';

import type { FleetReport } from '../../../client/temporal/fleet-client.ts';
import { clusterWorkflowId, fleetWorkflowId } from '../../../core/ids.ts';
import { seededRandom, type SeededRandom } from '../../../storage/testing/seeded-random.ts';
import type { FleetStatus } from '../../../workflows/messages.ts';
import { RandomActions } from '../random-actions.ts';
import type { SimulatedFleet } from './simulated-fleet.ts';
import { given, withClusters, type OperatorCampaign } from './steered-clusters.ts';

const fleet = 'sim';
const lookMs = 300;

export function runFleetOperator(campaign: OperatorCampaign): Promise<void> {
  const inWaves = {
    approval: 'per-wave',
    waves: [{ clusters: 1 }, { clusters: '100%' }],
    concurrency: { clusters: 3, perMachine: 2 },
  };
  return withClusters(campaign, inWaves, async (running, rollouts) => {
    const snapshot = await running.snapshot(rollouts);
    const [first] = rollouts;
    if (first === undefined) throw new Error('a fleet has a cluster');
    const { policy, rolloutId, requestedBy } = first;
    const start = () => running.client.start({ fleet, rolloutId, snapshot, policy, requestedBy });
    await new FleetOperator(campaign, running, start).run();
  });
}

class FleetOperator {
  readonly #campaign: OperatorCampaign;
  readonly #running: SimulatedFleet;
  readonly #start: () => Promise<unknown>;
  readonly #random: SeededRandom;
  readonly #actions: RandomActions;

  constructor(campaign: OperatorCampaign, running: SimulatedFleet, start: () => Promise<unknown>) {
    this.#campaign = campaign;
    this.#running = running;
    this.#start = start;
    this.#random = seededRandom(campaign.seed);
    this.#actions = new RandomActions(this.#random, campaign.log);
  }

  async run(): Promise<void> {
    await this.#actions.attempt('start', this.#start);
    for (let i = 0; i < this.#campaign.actions; i += 1) {
      await delay(this.#random.below(this.#campaign.delayMs * 20));
      await this.#act(await this.#look());
    }
    await this.#bringHome();
  }

  /** Only what was terminated again and again may have failed. */
  async #look(): Promise<FleetReport> {
    const seen = await this.#running.client.status(fleet);
    const failed = seen.status?.clusters.find(({ stage }) => stage === 'failed');
    if (failed !== undefined) throw this.#failure(`${failed.cluster} failed`, seen);
    return seen;
  }

  async #act({ run, status }: FleetReport): Promise<void> {
    if (run !== 'running') return this.#actions.attempt('start', this.#start);
    const { client, temporal } = this.#running;
    const cluster = `c${this.#random.below(this.#campaign.clusters)}`;
    const may = (action: string) => status?.actions.includes(action) === true;
    await this.#actions.any({
      pause: may('pause') && (() => client.pause(fleet)),
      resume: may('resume') && (() => client.resume(fleet)),
      stop: may('stop') && (() => client.stop(fleet, given)),
      approve: may('approve') && (() => client.approve(fleet)),
      complete: may('complete') && (() => client.complete(fleet)),
      throttle: () => client.throttle(fleet, this.#random.chance() ? null : 2 ** 30),
      terminate: () => temporal.workflow.getHandle(fleetWorkflowId(fleet)).terminate(given),
      [`terminate ${cluster}`]: () =>
        temporal.workflow.getHandle(clusterWorkflowId(cluster)).terminate(given),
    });
  }

  async #bringHome(): Promise<void> {
    const deadline = Date.now() + this.#campaign.patienceMs;
    const { client } = this.#running;
    for (;;) {
      const seen = await this.#look();
      const { run, status } = seen;
      if (run === 'completed' && (await client.result(fleet)).outcome === 'finalized') break;
      if (run !== 'running') await this.#actions.attempt('start', this.#start);
      else if (status !== null) await this.#goOn(client, status);
      if (Date.now() > deadline) throw this.#failure('it does not come to its end', seen);
      await delay(lookMs);
    }
    this.#actions.note('finalized');
  }

  async #goOn(client: SimulatedFleet['client'], status: FleetStatus): Promise<void> {
    const { actions, counts } = status;
    if (actions.includes('resume')) {
      await this.#actions.attempt('resume', () => client.resume(fleet));
    } else if (actions.includes('approve')) {
      await this.#actions.attempt('approve', () => client.approve(fleet));
    } else if (counts.moving === 0 && counts.soaking > 0) {
      await this.#actions.attempt('complete', () => client.complete(fleet));
    }
  }

  #failure(what: string, seen: FleetReport): Error {
    return new Error(`${what}\n${this.#actions.done}\n${JSON.stringify(seen, null, 1)}`);
  }
}
