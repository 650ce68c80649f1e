/** The rollout of one cluster or of a fleet, from its start to its end, under a plan's faults. */
import { hasCode } from '../../../core/errors.ts';
import { contractVersion } from '../../../core/ids.ts';
import { isStartPhase } from '../../../core/phases.ts';
import { clusterRolloutSchema, type ClusterRollout } from '../../../schemas/cluster-rollout.ts';
import { rolloutPolicySchema } from '../../../schemas/rollout-policy.ts';
import type { MigrationStatus } from '../../../workflows/messages.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import { Server } from '../temporal/server.ts';
import type { StartOptions } from '../temporal/workflow-run.ts';
import type { World } from '../world.ts';
import { Agents, families, type AgentObserver } from './agents.ts';
import { ControlPlane } from './control-plane.ts';
import { Faults } from './faults.ts';
import { Freezing } from './freezing.ts';
import { Holding } from './holding.ts';
import { isForward, isRollback, Model } from './model.ts';
import { Operator } from './operator.ts';
import type { Plan } from './plan.ts';
import { memberNames, RaftGroup, RaftNode } from './raft-group.ts';
import { Resuming } from './resuming.ts';
import { SituationModel } from './situation-model.ts';
import { StandingDecisions } from './standing-decisions.ts';

/** Far longer than all faults of a plan take, and than a rollout waits for a silent child. */
const limitMs = 4 * 60 * 60_000;

/** The steps that a trace shows when they succeed. */
const shownSteps = /^(stop|swap|probe|finalize|decide.*|rollback-stop|probe-back)$/;

export async function simulateRollout(world: World, plan: Plan): Promise<void> {
  await new RolloutSimulation(world, plan).run();
}

class RolloutSimulation implements AgentObserver {
  readonly #world: World;
  readonly #server: Server;
  readonly #root: StartOptions;
  readonly #agents: Agents;
  readonly #model: Model;
  readonly #operator: Operator;
  readonly #faults: Faults;
  readonly #plan: Plan;
  readonly #control: ControlPlane;
  readonly #resuming: Resuming;
  readonly #freezing: Freezing;
  readonly #decisions: StandingDecisions;
  #isOver = false;
  #starts = 0;

  constructor(world: World, plan: Plan) {
    const server = new Server(world);
    server.latencyMs = () => world.between(1, world.oneIn(plan.slowOneIn) ? 8_000 : 30);
    const rollouts = rolloutsOf(plan);
    const groups = new Map(rollouts.map((one) => [one.cluster, groupOf(world, one)]));
    for (const group of groups.values()) group.futileStepDowns = plan.futileStepDowns ?? 0;
    const agents = new Agents(server, groups, this);
    const control = new ControlPlane(server, rollouts);
    const model = new Model(server, rolloutPolicySchema.parse(plan.policy), groups);
    this.#resuming = new Resuming(server, control);
    const operator = new Operator(server, model, this.#resuming);
    if (plan.hasColleague) operator.people = ['operator', 'colleague'];
    this.#plan = plan;
    this.#control = control;
    model.isStoreUp = () => world.nowMs >= control.storeDownUntilMs;
    operator.onUnstoredHold = (workflowId) => model.holds.notDurable(workflowId);
    operator.answers.isStoreUp = model.isStoreUp;
    const lost = new Map<RaftNode, number>();
    agents.losesKeepAlive = (node) => {
      const { losesKeepAliveOneIn: oneIn } = plan;
      const isLost = oneIn !== undefined && (lost.get(node) ?? 0) < 2 && world.oneIn(oneIn);
      lost.set(node, isLost ? (lost.get(node) ?? 0) + 1 : 0);
      return isLost;
    };
    model.downtimes.isAgentDown = ({ host }) =>
      world.nowMs < (agents.brokenUntilMs.get(`agent ${host}`) ?? 0);
    model.downtimes.isBroken = (node) => agents.isHindered(node) || awaitsLostLock(server, node);
    this.#world = world;
    this.#server = server;
    this.#root = startOf(plan, rollouts);
    this.#agents = agents;
    this.#model = model;
    this.#operator = operator;
    const rootId = this.#root.workflowId;
    const situations = new SituationModel(server, { control, resuming: this.#resuming, rootId });
    situations.isAgentDown = model.downtimes.isAgentDown;
    const afterFault = (): void => (plan.readsStatus ? situations.afterFault() : undefined);
    if (plan.readsStatus) operator.onRequest = (...request) => situations.requested(...request);
    const subjects = [rootId, ...rollouts.map(({ cluster }) => `cluster/${cluster}`)];
    const decisions = (this.#decisions = new StandingDecisions(server, control, subjects));
    decisions.isEnding = (workflowId) => operator.status(workflowId)?.actions.length === 0;
    server.onUpdate = (...request) => decisions.requested(...request);
    const holding = new Holding(server, control);
    this.#freezing = new Freezing(world, control);
    const targets = {
      freezing: this.#freezing,
      afterFault,
      rootId,
      server,
      agents,
      control,
      groups,
      model,
      operator,
      holding,
    };
    this.#faults = new Faults(targets, plan.faults);
    const allowStepDowns = (workflowId: string) => {
      for (const [name, group] of groups)
        if (workflowId === rootId || workflowId === `cluster/${name}`)
          group.unansweredStepDowns = 0;
    };
    control.onAudit = (entry) => {
      model.holds.audited(entry);
      if (entry.action === 'resume') allowStepDowns(entry.subject);
    };
    server.onSignal = (workflowId, { name, given }) => {
      if (name !== 'memberOrder') return;
      const [, cluster = '', member = ''] = workflowId.split('/');
      const [node, { order }] = [agents.nodeOf({ cluster, member }), given as { order: string }];
      if (order === 'rollback') model.orderedBack(node);
      model.promises.ordered(node, order);
    };
    server.onStart = (options) => {
      const { workflowId } = options;
      decisions.started(options);
      allowStepDowns(workflowId);
      model.downtimes.startedOrLost(workflowId, true);
      const [kind, cluster = '', member = ''] = workflowId.split('/');
      if (kind !== 'group') world.note('server', `${workflowId} starts`);
      if (kind === 'fleet') model.fleetBegins();
      if (kind === 'cluster') model.clusterBegins(cluster);
      if (kind === 'replica') this.#faults.reach('start', agents.nodeOf({ cluster, member }));
    };
  }

  async run(): Promise<void> {
    const world = this.#world;
    const { awayMs = 0 } = this.#plan;
    world.after(0, async () => {
      await this.#agents.start();
      void this.#server.start(this.#root);
      // Some operators are impatient. All look less often as time passes.
      const everyMs = world.pick([4_000, 20_000, 150_000]);
      for (;;) {
        const tiredMs = Math.min(Math.ceil(world.elapsedMs / 10), awayMs > 0 ? 300_000 : Infinity);
        await world.sleep(world.between(1, Math.max(everyMs, tiredMs)));
        if (world.nowMs >= (this.#faults.interruptedMs ?? 0) + awayMs) await this.#look();
      }
    });
    world.after(limitMs + awayMs, () => {
      const { waiting } = this.#operator.status(this.#root.workflowId) ?? {};
      world.violate('the rollout does not end', waiting?.reason ?? 'it shows no wait');
    });
    await world.run(() => this.#isOver);
  }

  beforeTask(node: RaftNode, task: ActivityTask): void {
    const { name } = task;
    this.#model.beforeTask(node, task);
    this.#model.downtimes.began(node, task);
    if (name === 'stop' && !this.#model.isBypassed(node.cluster))
      this.#operator.answers.beforeStop(node, task.scheduledMs);
    if (name !== 'swap') this.#freezing.beforeTask(node, task);
    if (isForward(name) && !name.endsWith('-again')) this.#faults.reach('step', node);
    else if (isRollback(name)) this.#faults.reach('rollback step', node);
    else if (name === 'finalize') this.#faults.reach('finalize', node);
  }

  afterTask(node: RaftNode, task: ActivityTask, answer: unknown): void {
    const { name } = task;
    this.#model.afterTask(node, task, answer);
    // A workflow does not know of a rescue until the agent has refused its cutover.
    if (name === 'swap' && answer !== null) this.#freezing.beforeTask(node, task);
    // Without a worker, the answer does not reach the workflow.
    if (name === 'own' && answer !== null && this.#server.hasWorker)
      this.#model.downtimes.owned(node);
    if (answer === null) this.#faults.reach('failure', node);
    if (answer === null) this.#world.note('agent', `${node.name}: ${name} fails`);
    else if (shownSteps.test(name)) this.#world.note('agent', `${node.name}: ${name}`);
  }

  beforeStop(node: RaftNode): void {
    this.#model.beforeStop(node);
  }

  beforeControl(node: RaftNode, task: ActivityTask): void {
    this.#model.downtimes.controlled(node, task);
  }

  beforeRescue(node: RaftNode): void {
    this.#model.downtimes.rescueBegins(node, this.#server.runOf(`replica/${node.name}`)?.closing);
  }

  afterRescue(node: RaftNode, isOpen: boolean): void {
    this.#world.reached.add('rescued by its agent');
    this.#model.rescued(node, isOpen);
  }

  async #look(): Promise<void> {
    const [world, { workflowId }] = [this.#world, this.#root];
    const closing = this.#server.runOf(workflowId)?.closing;
    if (this.#server.untilWorkerMs(workflowId) > 0) return;
    this.#operator.look();
    await this.#decisions.check();
    if (closing === undefined) return this.#continue();
    if (closing === null) {
      if (world.nowMs >= this.#faults.holdUntilMs) await this.#operator.followRemedy(workflowId);
      return;
    }
    const { outcome = closing.as } =
      closing.as === 'completed' ? (closing.result as { outcome?: string }) : {};
    world.note('status', `the rollout has ended as ${outcome}`);
    world.reached.add(`outcome ${outcome}`);
    const isRefused = closing.as === 'failed' && closing.error.message.includes('another input');
    if (isRefused && this.#plan.changesPolicy === true) return this.#continue();
    if (closing.as === 'failed') world.violate('the rollout fails', closing.error.message);
    this.#isOver = outcome !== 'terminated' && outcome !== 'abandoned';
    if (this.#isOver) return this.#model.ended(outcome);
    return this.#continue();
  }

  /** Continues the interrupted rollout, by its own name, a part's name, or a repeated start. */
  async #continue(): Promise<void> {
    const [world, server, { workflowId }] = [this.#world, this.#server, this.#root];
    const { resumes = false, changesPolicy = false } = this.#plan;
    const beganMs = world.nowMs;
    const wasStoreDown = (): boolean => this.#control.storeDownUntilMs > beganMs;
    const { past } = (await this.#resuming.sources.recall({ subject: workflowId })) ?? {};
    // Only the store can know a lost run, and this run never reached the store.
    if (past === undefined && server.runOf(workflowId) === undefined) return;
    if (past?.endedMs != null) {
      this.#isOver = true;
      return;
    }
    if (changesPolicy && past != null) await this.#startAnotherPolicy();
    // A repeated start undoes no abandon, so the operator soon runs the printed command.
    const isStart = !resumes && (this.#starts += 1) % 3 > 0;
    if (isStart || (past === null && server.runOf(workflowId) === undefined)) {
      void server.start(this.#root);
      return;
    }
    const said = await this.#resuming.status(workflowId);
    const isKnown = (): boolean => world.nowMs >= this.#control.storeDownUntilMs && past != null;
    if (said === null && isKnown()) world.violate('an interrupted run is not found', workflowId);
    if (said?.hold != null) world.reached.add('comes back held');
    const part = world.pick(['cluster/c1', 'replica/c1/n1', 'replica/c1/n2']);
    const resume = async (): Promise<string | null> =>
      (await this.#resuming.resume(part)) ?? this.#resuming.resume(workflowId);
    const name = await resume().catch((error: unknown) => {
      // The operator tries again at the next look.
      if (hasCode(error, 'run.store-silent') && wasStoreDown()) return null;
      throw error;
    });
    // A colleague runs the same command, which must lift nothing.
    if (this.#plan.readsStatus && name !== null)
      world.after(
        world.pick([0, 20_000]),
        () => void this.#resuming.send(name, { ifInterrupted: true }).catch(() => {}),
      );
    world.note('operator', `resume continues ${name ?? 'nothing'}`);
    if (name !== null) world.reached.add('resumed by name');
  }

  async #startAnotherPolicy(): Promise<void> {
    const { world } = this.#server;
    const changed = world.pick([
      { soakSeconds: 60 },
      { finalize: 'per-cluster', failureBudget: 7 },
    ] as const);
    const plan = { ...this.#plan, policy: { ...this.#plan.policy, ...changed } };
    world.note('operator', `starts with ${JSON.stringify(changed)}`);
    const closing = await this.#server.start(startOf(plan, rolloutsOf(plan)));
    if (closing.as === 'failed') world.reached.add('another policy is refused');
    else if (
      closing.as === 'completed' &&
      (closing.result as { outcome: string }).outcome !== 'abandoned'
    )
      world.violate('the policy has changed', JSON.stringify(changed));
  }
}

export function rolloutsOf({
  clusters,
  machines,
  policy,
}: Pick<Plan, 'clusters' | 'machines' | 'policy'>): ClusterRollout[] {
  return Array.from({ length: clusters }, (_, c) => {
    const cluster = `c${c + 1}`;
    const members = memberNames.map((member, m) => ({
      member,
      host: `m${1 + ((c * memberNames.length + m) % machines)}`,
      agentId: null,
      raftId: member,
      source: families.expand(`memory://${cluster}-${member}`),
      target:
        policy.shape === 'binary' ? null : families.expand(`memory://new-${cluster}-${member}`),
    }));
    const given = { contractVersion, rolloutId: 'r1', requestedBy: 'operator' };
    return clusterRolloutSchema.parse({ ...given, cluster, members, policy });
  });
}

export function groupOf(world: World, { cluster, members }: ClusterRollout): RaftGroup {
  const nodes = members.map(({ member, host }) => new RaftNode({ cluster, member, host }));
  return new RaftGroup(world, nodes);
}

export function startOf(
  { scope }: Pick<Plan, 'scope'>,
  [input]: readonly ClusterRollout[],
): StartOptions {
  const { rolloutId, policy, requestedBy } = input ?? {};
  if (scope === 'cluster') {
    const args = [{ rollout: { kind: 'given', input }, coordinator: null }];
    return { type: 'migrateCluster', workflowId: 'cluster/c1', args, memo: { rolloutId } };
  }
  const args = [{ fleet: 'prod', rolloutId, snapshot: 'a digest', policy, requestedBy }];
  return { type: 'migrateFleet', workflowId: 'fleet/prod', args, memo: { rolloutId } };
}

/** These agents cannot confirm that a node has no process, so one that may have started waits. */
function awaitsLostLock(server: Server, { name }: RaftNode): boolean {
  const run = server.runOf(`replica/${name}`);
  if (run?.closing !== null) return false;
  const { phase = null, waiting } = (run.query('status') ?? {}) as Partial<MigrationStatus>;
  return isStartPhase(phase) && waiting?.reason.includes('the lock’s workflow was lost') === true;
}
