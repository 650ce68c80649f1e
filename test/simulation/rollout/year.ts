/** A fleet's weekly rollouts, with a year's ordinary events and without an operator (ROLL-7). */
import { contractVersion } from '../../../core/ids.ts';
import { clusterRolloutSchema, type ClusterRollout } from '../../../schemas/cluster-rollout.ts';
import { rolloutPolicySchema } from '../../../schemas/rollout-policy.ts';
import type { Scenario } from '../scenarios.ts';
import { Server } from '../temporal/server.ts';
import { World } from '../world.ts';
import { Agents, families, type AgentObserver } from './agents.ts';
import { ControlPlane } from './control-plane.ts';
import { memberNames, RaftGroup, RaftNode } from './raft-group.ts';

const obstacles = ['stopped server', 'machine off', 'expired token', 'refusal'] as const;
const events = [
  ...obstacles,
  'new cluster',
  'removed cluster',
  'replaced server',
  'long histories',
] as const;
type YearEvent = (typeof events)[number];

interface YearPlan {
  readonly seed: number;
  /** What happens before each week's run. An obstacle is repaired after a day. */
  readonly weeks: readonly (readonly YearEvent[])[];
}

const dayMs = 24 * 60 * 60_000;

/** An upgrade has the same rules as a compaction, and the `memory` family cannot be compacted. */
const policy = rolloutPolicySchema.parse({
  shape: 'binary',
  // The default's second wave would be one cluster anyway, and hide a missing canary.
  waves: [{ clusters: 1 }, { clusters: '100%' }],
  soakSeconds: 3600,
  finalize: 'per-cluster',
  skipBlockedAfterSeconds: 300,
  deadlineSeconds: 12 * 3600,
  replica: { probeEverySeconds: null, rescueAfterSeconds: 120 },
});

export const year: Scenario<YearPlan> = {
  planOf(seed) {
    const world = new World(~seed);
    const week = () => Array.from({ length: world.between(0, 3) }, () => world.pick(events));
    return { seed, weeks: Array.from({ length: 52 }, week) };
  },
  run: (world, plan) => new Year(world).run(plan),
  smallerPlans: (plan) =>
    plan.weeks.map((_, i) => ({ ...plan, weeks: plan.weeks.toSpliced(i, 1) })),
  reachable: [...events, 'the canary is skipped'],
};

class Year implements AgentObserver {
  readonly #world: World;
  readonly #server: Server;
  readonly #agents: Agents;
  readonly #groups = new Map<string, RaftGroup>();
  #names = 0;
  /** The clusters that cannot begin this week, and the nodes that were stopped and finalized. */
  #week = { blocked: new Set<string>(), stopped: [] as RaftNode[], finalized: new Set<RaftNode>() };
  #firstStopMs = 0;

  constructor(world: World) {
    this.#world = world;
    this.#server = new Server(world);
    this.#agents = new Agents(this.#server, this.#groups, this);
  }

  async run({ weeks }: YearPlan): Promise<void> {
    let isOver = false;
    this.#world.after(0, async () => {
      for (let left = 3; left > 0; left -= 1) this.#addCluster();
      for (const [number, week] of weeks.entries()) await this.#playWeek(`w${number + 1}`, week);
      isOver = true;
    });
    await this.#world.run(() => isOver);
  }

  beforeTask(): void {}

  afterTask(node: RaftNode, { name }: { name: string }, answer: unknown): void {
    if (name === 'finalize' && answer !== null) this.#week.finalized.add(node);
  }

  beforeStop(node: RaftNode): void {
    const [world, { blocked, stopped }] = [this.#world, this.#week];
    if (blocked.has(node.cluster)) world.violate('a blocked cluster is touched', node.name);
    if (stopped.push(node) === 1) this.#firstStopMs = world.nowMs;
    const isEarly = world.nowMs < this.#firstStopMs + policy.soakSeconds * 1000;
    if (isEarly && stopped[0]?.cluster !== node.cluster) {
      world.violate('a second cluster begins before one has soaked', node.name);
    }
  }

  async #playWeek(rolloutId: string, week: readonly YearEvent[]): Promise<void> {
    const [world, server] = [this.#world, this.#server];
    this.#week = { blocked: new Set(), stopped: [], finalized: new Set() };
    // Changes of the fleet come first, because they could remove an obstacle.
    for (const event of week.toSorted((a, b) => events.indexOf(b) - events.indexOf(a)))
      this.#strike(event);
    await this.#agents.start();
    const rollouts = [...this.#groups].map(([name, group]) => rolloutOf(rolloutId, name, group));
    if (this.#week.blocked.has(rollouts[0]?.cluster ?? ''))
      world.reached.add('the canary is skipped');
    const control = new ControlPlane(server, rollouts);
    const args = [
      { fleet: 'prod', rolloutId, snapshot: rolloutId, policy, requestedBy: 'schedule' },
    ];
    void server.start({
      type: 'migrateFleet',
      workflowId: 'fleet/prod',
      args,
      memo: { rolloutId },
    });
    await world.sleep(dayMs / 4);
    if (server.runOf('fleet/prod')?.closing?.as !== 'completed')
      world.violate('the run does not end', rolloutId);
    for (const [cluster, group] of this.#groups) this.#checkResult(control, cluster, group);
    await world.sleep(7 * dayMs - dayMs / 4);
    // A workflow that outlived its week could accumulate state.
    const [left] = server.runningIds();
    if (left !== undefined) world.violate('a workflow runs into the next week', left);
  }

  #checkResult({ results, notifications }: ControlPlane, cluster: string, group: RaftGroup): void {
    const { blocked, finalized } = this.#week;
    const { outcome, reason } = results.get(cluster) ?? {};
    this.#world.note('status', `${cluster}: ${outcome} ${reason ?? ''}`);
    if (blocked.has(cluster)) {
      const isNotified = notifications.some(({ text }) =>
        text.startsWith(`${cluster} was skipped`),
      );
      if (outcome !== 'skipped' || !isNotified)
        this.#world.violate('a blocked cluster is not reported', cluster);
    } else if (outcome !== 'finalized' || !group.nodes.every((node) => finalized.has(node))) {
      this.#world.violate('a healthy cluster is not served', cluster);
    }
  }

  #strike(event: YearEvent): void {
    const [world, server, groups] = [this.#world, this.#server, this.#groups];
    const { nodes } = world.pick([...groups.values()]);
    const node = world.pick(nodes);
    const untilMs = world.nowMs + dayMs;
    const effects: Record<YearEvent, () => unknown> = {
      'stopped server': () => (node.downUntilMs = untilMs),
      'machine off': () => this.#agents.brokenUntilMs.set(`agent ${node.host}`, untilMs),
      'expired token': () => nodes.map((one) => (one.silentUntilMs = untilMs)),
      refusal: () => this.#agents.brokenUntilMs.set(`disk ${node.name}`, untilMs),
      'new cluster': () => groups.size < 4 && this.#addCluster(),
      'removed cluster': () => groups.size > 2 && groups.delete(node.cluster),
      'replaced server': () => {
        this.#agents.brokenUntilMs.set(`agent ${node.host}`, Infinity);
        const next = nodes.map((one) =>
          one === node ? this.#newNode(node.cluster, node.member) : one,
        );
        groups.set(node.cluster, new RaftGroup(world, next));
      },
      'long histories': () =>
        world.after(world.between(1, 400_000), () => {
          for (const id of server.runningIds()) server.suggestContinueAsNew(id);
        }),
    };
    effects[event]();
    world.note('fault', `${event} (${node.name})`);
    world.reached.add(event);
    if (obstacles.some((one) => one === event)) this.#week.blocked.add(node.cluster);
  }

  #addCluster(): void {
    const cluster = `c${(this.#names += 1)}`;
    const nodes = memberNames.map((member) => this.#newNode(cluster, member));
    this.#groups.set(cluster, new RaftGroup(this.#world, nodes));
  }

  #newNode(cluster: string, member: string): RaftNode {
    return new RaftNode({ cluster, member, host: `m${(this.#names += 1)}` });
  }
}

function rolloutOf(rolloutId: string, cluster: string, { nodes }: RaftGroup): ClusterRollout {
  const members = nodes.map(({ member, host }) => {
    const source = families.expand(`memory://${cluster}-${member}`);
    return { member, host, agentId: null, raftId: member, source, target: null };
  });
  return clusterRolloutSchema.parse({
    contractVersion,
    rolloutId,
    requestedBy: 'schedule',
    cluster,
    members,
    policy,
  });
}
