/**
 * A fleet of two clusters, whose canary loses a server. Nobody looks without a notification, so a
 * run that waits in silence never ends (OPS-14).
 */
import { contractVersion } from '../../../core/ids.ts';
import { clusterRolloutSchema, type ClusterRollout } from '../../../schemas/cluster-rollout.ts';
import { Agents, families, type AgentObserver } from '../rollout/agents.ts';
import { ControlPlane } from '../rollout/control-plane.ts';
import { memberNames, RaftGroup, RaftNode } from '../rollout/raft-group.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import { fleetId, NotifiedOperator, type Site } from './operator.ts';
import type { Plan } from './plan.ts';

const limitMs = 2 * 60 * 60_000;

export class ServerSimulation implements AgentObserver, Site {
  readonly agents: Agents;
  readonly victim: RaftNode;
  condition: Site['condition'] = 'well';
  readonly #world: World;
  readonly #plan: Plan;
  readonly #server: Server;
  readonly #operator: NotifiedOperator;
  readonly #groups = new Map<string, RaftGroup>();
  readonly #finalized = new Set<RaftNode>();
  #probes = 0;
  #hasStruck = false;
  #isRebuilding = false;

  constructor(world: World, plan: Plan) {
    this.#world = world;
    this.#plan = plan;
    this.#server = new Server(world);
    for (const cluster of ['c1', 'c2']) {
      const nodes = memberNames.map(
        (member) => new RaftNode({ cluster, member, host: `${cluster}-${member}` }),
      );
      this.#groups.set(cluster, new RaftGroup(world, nodes));
    }
    this.agents = new Agents(this.#server, this.#groups, this);
    this.victim = this.agents.nodeOf({ cluster: 'c1', member: `n${plan.victim + 1}` });
    this.#operator = new NotifiedOperator(this.#server, this);
    this.#operator.answers.mayRefuse = true;
  }

  async run(): Promise<void> {
    const { fate, policy } = this.#plan;
    let isOver = false;
    this.#world.note('plan', JSON.stringify(this.#plan));
    this.#world.after(0, async () => {
      await this.agents.start();
      if (fate === 'has another rollout') this.#strike();
      await this.#rollOut('r1', policy);
      this.#requireFinalized((node) => node !== this.victim || this.condition === 'well');
      if (fate === 'is given up and returns') {
        this.switchOn();
        await this.#rollOut('r2', { ...policy, shape: 'binary' });
        this.#requireFinalized((node) => node === this.victim || node.cluster === 'c2');
      }
      isOver = true;
    });
    await this.#world.run(() => isOver);
  }

  beforeTask(node: RaftNode, { name }: ActivityTask): void {
    const isMeant = node === this.victim && this.#plan.fate === 'loses its agent in a step';
    if (isMeant && name === 'start') this.#strike();
  }

  afterTask(node: RaftNode, { name }: ActivityTask, answer: unknown): void {
    if (answer === null) return;
    if (node === this.victim && this.condition === 'rebuilt' && !name.startsWith('check'))
      this.#world.violate('a rebuilt machine is changed', name);
    if (name === 'finalize') this.#finalized.add(node);
    if (name === 'probe' && (this.#probes += 1) === memberNames.length)
      this.#world.after(this.#plan.delayMs, () => this.#strike());
  }

  beforeStop(node: RaftNode): void {
    const group = this.#groups.get(node.cluster);
    if (group?.nodes.some((other) => other !== node && !group.isUp(other)))
      this.#world.violate('a member that the quorum needs is stopped', node.name);
  }

  switchOn(): void {
    const { victim } = this;
    this.#world.note('operator', `switches ${victim.host} on`);
    this.condition = 'well';
    this.agents.brokenUntilMs.clear();
    Object.assign(victim, { downUntilMs: 0, listedAs: victim.member });
  }

  #switchOff(condition: 'off' | 'gone', listedAs: string | null): void {
    this.condition = condition;
    this.agents.brokenUntilMs.set(`agent ${this.victim.host}`, Infinity);
    Object.assign(this.victim, { downUntilMs: Infinity, listedAs });
  }

  /** The operator waits for the new machine, and so neither starts it nor gives it up. */
  #rebuildLater(): void {
    const [world, { victim }] = [this.#world, this];
    this.#switchOff('off', null);
    this.#isRebuilding = true;
    world.after(world.between(30, 50) * 60_000, async () => {
      await this.agents.rebuild(victim, true);
      this.switchOn();
      this.condition = 'rebuilt';
      await world.sleep(90_000);
      const { remedy = '' } = this.#operator.viewOf('cluster/c1')?.waiting ?? {};
      if (/^start /i.test(remedy)) world.violate('a running agent is to be started', remedy);
      this.#isRebuilding = false;
    });
  }

  #strike(): void {
    if (this.#hasStruck) return;
    this.#hasStruck = true;
    const [{ fate, policy }, { victim }] = [this.#plan, this];
    const rebuild = (reboots: boolean): Promise<void> => {
      this.condition = 'rebuilt';
      return this.agents.rebuild(victim, reboots);
    };
    const effects: Record<Plan['fate'], () => unknown> = {
      'is switched off': () => this.#switchOff('off', victim.member),
      'is switched off and dropped': () => this.#switchOff('off', null),
      'is given up and returns': () => this.#switchOff('gone', null),
      'is replaced': () => this.#switchOff('gone', 'new'),
      'is rebuilt': () => rebuild(true),
      'is lost and rebuilt later': () => this.#rebuildLater(),
      'is rebuilt without a reboot': () => rebuild(false),
      'has its cluster paused': () => this.#operator.request('cluster/c1', 'pause'),
      'has its migration paused': () => this.#operator.request(`replica/${victim.name}`, 'pause'),
      'loses its agent in a step': () => this.#switchOff('off', victim.member),
      'has another rollout': () => {
        const [input] = this.#rolloutsOf('other', { ...policy, shape: 'binary' });
        const args = [{ rollout: { kind: 'given', input }, coordinator: null }];
        return this.#server.start({ type: 'migrateCluster', workflowId: 'cluster/c1', args });
      },
    };
    this.#world.note('fault', `${victim.name} ${fate}`);
    this.#world.reached.add(`a server ${fate}`);
    effects[fate]();
  }

  /** Returns once every workflow has ended. */
  async #rollOut(rolloutId: string, given: Plan['policy']): Promise<void> {
    const [world, server] = [this.#world, this.#server];
    const rollouts = this.#rolloutsOf(rolloutId, given);
    const { notifications } = new ControlPlane(server, rollouts);
    const args = [
      {
        fleet: 'prod',
        rolloutId,
        snapshot: rolloutId,
        policy: rollouts[0]?.policy,
        requestedBy: 'schedule',
      },
    ];
    void server.start({ type: 'migrateFleet', workflowId: fleetId, args, memo: { rolloutId } });
    this.#finalized.clear();
    for (const endMs = world.nowMs + limitMs; server.runningIds().length > 0;) {
      const unread = this.#isRebuilding ? [] : notifications.splice(0);
      await world.sleep(world.between(20_000, 90_000));
      for (const notice of unread) {
        world.note('notice', `${notice.subject}: ${notice.text}`);
        if (/activity \w+ timeout|SCHEDULE_TO|timed out/i.test(notice.text))
          world.violate('a notification has Temporal’s words', notice.text);
        await this.#operator.answer(notice);
        await world.sleep(20_000);
      }
      if (this.#plan.hasLongHistories && world.oneIn(10))
        for (const id of server.runningIds()) server.suggestContinueAsNew(id);
      if (world.nowMs < endMs) continue;
      this.#operator.look();
      world.violate('a run waits in silence', server.runningIds().join(', '));
    }
  }

  #requireFinalized(isExpected: (node: RaftNode) => boolean): void {
    const nodes = [...this.#groups.values()].flatMap((group) => group.nodes);
    const missed = nodes.find((node) => isExpected(node) && !this.#finalized.has(node));
    if (missed !== undefined) this.#world.violate('a healthy member is not finalized', missed.name);
  }

  #rolloutsOf(rolloutId: string, policy: Plan['policy']): ClusterRollout[] {
    const prefix = rolloutId === 'r2' && this.#plan.policy.shape === 'storage' ? 'new-' : '';
    return [...this.#groups].map(([cluster, { nodes }]) => {
      const members = nodes.map(({ member, host }) => ({
        member,
        host,
        agentId: null,
        raftId: member,
        source: families.expand(`memory://${prefix}${host}`),
        target: policy.shape === 'binary' ? null : families.expand(`memory://new-${host}`),
      }));
      return clusterRolloutSchema.parse({
        contractVersion,
        rolloutId,
        requestedBy: 'schedule',
        cluster,
        members,
        policy,
      });
    });
  }
}
