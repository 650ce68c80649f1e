/**
 * Operators who steer rollouts of simulated clusters at random: they pause, skip, roll back,
 * abandon, terminate and start again while machines answer late. Whatever they did, each rollout
 * then ends as asked, and none has stopped for a reason that nobody gave.
 */
import { setTimeout as delay } from 'node:timers/promises';

import { ClusterClient, type ClusterReportSeen } from '../../client/temporal/cluster-client.ts';
import { clusterWorkflowId, replicaWorkflowId } from '../../core/ids.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { seededRandom, type SeededRandom } from '../../storage/testing/seeded-random.ts';
import type { ClusterStatus } from '../../workflows/messages.ts';
import type { SimulatedFleet } from './fleet/simulated-fleet.ts';
import { given, withClusters, type OperatorCampaign } from './fleet/steered-clusters.ts';
import { RandomActions } from './random-actions.ts';

const lookMs = 200;

export function runOperators(campaign: OperatorCampaign): Promise<void> {
  return withClusters(campaign, {}, async (fleet, rollouts) => {
    const operators = rollouts.map((rollout, i) => new Operator(campaign, fleet, rollout, i));
    await Promise.all(operators.map((operator) => operator.run()));
  });
}

class Operator {
  readonly #campaign: OperatorCampaign;
  readonly #fleet: SimulatedFleet;
  readonly #client: ClusterClient;
  readonly #rollout: ClusterRollout;
  readonly #random: SeededRandom;
  readonly #actions: RandomActions;

  constructor(
    campaign: OperatorCampaign,
    fleet: SimulatedFleet,
    rollout: ClusterRollout,
    number: number,
  ) {
    this.#campaign = campaign;
    this.#fleet = fleet;
    this.#client = new ClusterClient({ client: fleet.temporal, identity: 'operator' });
    this.#rollout = rollout;
    this.#random = seededRandom(campaign.seed * 1000 + number);
    const log = (line: string) => campaign.log(`${rollout.cluster}: ${line}`);
    this.#actions = new RandomActions(this.#random, log);
  }

  async run(): Promise<void> {
    await this.#start();
    for (let i = 0; i < this.#campaign.actions; i += 1) {
      await delay(this.#random.below(this.#campaign.delayMs * 20));
      await this.#act(await this.#look());
    }
    await this.#bringHome();
  }

  get #cluster(): string {
    return this.#rollout.cluster;
  }

  async #start(): Promise<void> {
    const { fresh } = await this.#client.start(this.#rollout);
    this.#actions.note(fresh ? 'start' : 'start: it runs, or is finalized');
  }

  /** What it says of itself, which must have been asked for. */
  async #look(): Promise<ClusterReportSeen> {
    const seen = await this.#client.status(this.#cluster);
    const unasked = seen.status?.members.find(({ stage, reason }) => {
      return ['failed', 'rolled-back'].includes(stage) && reason?.includes(given) !== true;
    });
    if (unasked !== undefined) {
      throw this.#failure(`${unasked.member} is ${unasked.stage}: ${unasked.reason}`, seen);
    }
    return seen;
  }

  async #act({ run, status }: ClusterReportSeen): Promise<void> {
    if (run !== 'running') return this.#start();
    const { cluster, members } = this.#rollout;
    const { member = '' } = members[this.#random.below(members.length)] ?? {};
    const client = this.#client;
    const { workflow } = this.#fleet.temporal;
    const may = (action: ClusterStatus['actions'][number]) =>
      status?.actions.includes(action) === true;
    const back = (which: string | null) =>
      client.rollback(cluster, { member: which, reason: given });
    const end = (workflowId: string) => workflow.getHandle(workflowId).terminate(given);
    await this.#actions.any({
      pause: may('pause') && (() => client.pause(cluster)),
      resume: may('resume') && (() => client.resume(cluster)),
      [`skip ${member}`]: may('skip') && (() => client.skip(cluster, member)),
      [`roll back ${member}`]: may('rollback') && (() => back(member)),
      'roll back': may('rollback') && (() => back(null)),
      abandon: may('abandon') && (() => client.abandon(cluster, given)),
      terminate: () => end(clusterWorkflowId(cluster)),
      [`terminate ${member}`]: () => end(replicaWorkflowId({ cluster, member })),
    });
  }

  /** Until all its members are finalized on their targets. */
  async #bringHome(): Promise<void> {
    const deadline = Date.now() + this.#campaign.patienceMs;
    const { cluster } = this.#rollout;
    for (;;) {
      const seen = await this.#look();
      const { run, status } = seen;
      if (run !== 'running') {
        const ended = run === 'completed' ? await this.#client.result(cluster) : null;
        if (ended?.outcome === 'finalized') break;
        await this.#start();
      } else if (status?.stage === 'soaking' && status.actions.includes('complete')) {
        await this.#actions.attempt('complete', () => this.#client.complete(cluster));
      } else if (status !== null && needsResume(status)) {
        await this.#actions.attempt('resume', () => this.#client.resume(cluster));
      }
      if (Date.now() > deadline) throw this.#failure('it does not come to its end', seen);
      await delay(lookMs);
    }
    this.#actions.note('finalized');
  }

  #failure(what: string, seen: ClusterReportSeen): Error {
    const { status } = seen;
    const shown = { ...seen, status: { ...status, rollout: undefined }, migrations: undefined };
    const text = JSON.stringify(shown, null, 1);
    return new Error(`${this.#cluster}: ${what}\n${this.#actions.done}\n${text}`);
  }
}

/** A member may have been left paused by an earlier run. */
function needsResume({ paused, waiting, members }: ClusterStatus): boolean {
  const isLeft = members.some(({ report }) => report?.waiting?.kind === 'paused');
  return paused || isLeft || waiting?.kind === 'stopped';
}
