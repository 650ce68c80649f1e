/**
 * Clusters `c1`, `c2`… of the members `n1` to `n3`, each on its own machine `m1`, `m2`… Time passes
 * only while a test awaits a method. Every test fails if a node is stopped while another is down.
 */
import type { AuditEntry } from '../../../activities/contract.ts';
import { idsOf, liftOf } from '../../../core/decisions/decision.ts';
import { contractVersion } from '../../../core/ids.ts';
import { warningTerms, type SiteTerms } from '../../../core/migration/overrides.ts';
import { isPhase } from '../../../core/phases.ts';
import type { Interruption } from '../../../core/view/interruption.ts';
import type { ClusterRollout } from '../../../schemas/cluster-rollout.ts';
import { migrationInputSchema, type MigrationInput } from '../../../schemas/migration.ts';
import { inputDigest } from '../../../schemas/input-digest.ts';
import type { ClusterStatus, FleetStatus, MigrationStatus } from '../../../workflows/messages.ts';
import { Agents, families, type AgentObserver } from '../rollout/agents.ts';
import { ControlPlane } from '../rollout/control-plane.ts';
import type { Plan, Scope } from '../rollout/plan.ts';
import type { RaftGroup, RaftNode } from '../rollout/raft-group.ts';
import { Resuming } from '../rollout/resuming.ts';
import { groupOf, rolloutsOf, startOf } from '../rollout/simulate-rollout.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import { Server } from '../temporal/server.ts';
import { World } from '../world.ts';

export interface Setting extends Partial<Plan['policy']> {
  readonly clusters?: number;
  readonly machines?: number;
}

type Status = MigrationStatus | ClusterStatus | FleetStatus;

const longestWaitMs = 3 * 60 * 60_000;
const searchAttributes = ['QuorumshiftState', 'QuorumshiftPhase'];
const queries = ['status', 'clusterStatus', 'fleetStatus'];

export class ScriptedFleet implements AgentObserver {
  readonly world = (World.current = new World(1));
  readonly server = new Server(this.world);
  readonly agents: Agents;
  readonly control: ControlPlane;
  /** The steps that have ended, as `c1/n1 stop`. */
  readonly steps: string[] = [];
  /** The decisions that the next single migration ends, as `--from-record --lift` does. */
  lifts: readonly string[] = [];
  /** The terms of the runs that are started from now on. */
  terms: SiteTerms = warningTerms;
  readonly #audit: AuditEntry[] = [];
  readonly rollouts: readonly ClusterRollout[];
  readonly #groups: ReadonlyMap<string, RaftGroup>;

  constructor({ clusters = 1, machines = 3 * clusters, ...given }: Setting) {
    const usual = { target: 'memory://new-{cluster}-{member}', soakSeconds: 120 };
    const policy = { ...usual, replica: { probeEverySeconds: null }, ...given };
    this.server.latencyMs = () => 10;
    this.rollouts = rolloutsOf({ clusters, machines, policy });
    this.#groups = new Map(this.rollouts.map((one) => [one.cluster, groupOf(this.world, one)]));
    for (const group of this.#groups.values()) while (group.leader?.member !== 'n3') group.elect();
    this.agents = new Agents(this.server, this.#groups, this);
    // Scripts act between any two steps.
    this.agents.sharesActivities = false;
    this.control = new ControlPlane(this.server, this.rollouts);
    this.control.onAudit = (entry) => this.#audit.push(entry);
  }

  /** The notifications so far, each in the form `cluster/c1 failed`. */
  get notified(): string[] {
    return this.control.notifications.map(({ subject, kind }) => `${subject} ${kind}`);
  }

  /** The actions that the audit log has for this workflow. */
  audited(workflowId: string): string {
    return this.#audit
      .flatMap(({ subject, action }) => (subject === workflowId ? action : []))
      .join(' ');
  }

  node(name: string): RaftNode {
    const [cluster = '', member = ''] = name.split('/');
    return this.agents.nodeOf({ cluster, member });
  }

  group(cluster: string): RaftGroup {
    const group = this.#groups.get(cluster);
    if (group === undefined) throw new Error(`there is no cluster ${cluster}`);
    return group;
  }

  /** The members that have taken this step, in their order. */
  did(step: string): string[] {
    return this.steps.flatMap((line) => (line.endsWith(` ${step}`) ? line.split(' ', 1) : []));
  }

  /** @param what as in {@link Agents.brokenUntilMs} */
  break(what: string): void {
    this.agents.brokenUntilMs.set(what, Infinity);
  }

  repair(): void {
    this.agents.brokenUntilMs.clear();
  }

  inputOf(name: string, policy: Partial<MigrationInput['policy']> = {}): MigrationInput {
    const { cluster, member, host } = this.node(name);
    return migrationInputSchema.parse({
      contractVersion,
      migrationId: `of-${member}`,
      replica: { cluster, member },
      host,
      source: families.expand(`memory://${cluster}-${member}`),
      target: families.expand(`memory://new-${cluster}-${member}`),
      policy: { approval: 'none', soakSeconds: 120, probeEverySeconds: null, ...policy },
      requestedBy: 'operator',
    });
  }

  /** Starts a single migration, or continues it from its record. @returns its workflow's id */
  migrate(
    name: string,
    policy: Partial<MigrationInput['policy']> = {},
    migrationId?: string,
  ): string {
    const input = { ...this.inputOf(name, policy), ...(migrationId && { migrationId }) };
    const workflowId = `replica/${name}`;
    const usual = { notifies: true, searchAttributes, site: this.terms };
    const decisions = liftOf(workflowId, this.lifts, { by: 'operator' });
    this.lifts = [];
    const args = [{ input, inputDigest: inputDigest(input), decisions, ...usual }];
    void this.server.start({ type: 'migrateReplica', workflowId, args, memo: {} });
    return workflowId;
  }

  /** Starts the rollout of `c1` or of all clusters. @returns its workflow's id */
  rollOut(scope: Scope, changed: Partial<ClusterRollout['policy']> = {}): string {
    const rollouts = this.rollouts.map((one) => ({
      ...one,
      policy: { ...one.policy, ...changed },
    }));
    const options = startOf({ scope }, rollouts);
    void this.server.start({
      ...options,
      args: [{ ...(options.args[0] as object), searchAttributes, site: this.terms }],
    });
    return options.workflowId;
  }

  /** What a status says of a run that has no workflow; null if it is not interrupted. */
  interruption(workflowId: string): Promise<Interruption | null> {
    return this.during(new Resuming(this.server, this.control).status(workflowId));
  }

  /** Continues an interrupted run by its name. @returns the rollout that has a workflow again */
  resume(workflowId: string, operationId?: string): Promise<string | null> {
    return this.during(new Resuming(this.server, this.control).resume(workflowId, operationId));
  }

  /** Runs a workflow that only reads. @returns its result */
  async ask(type: string, ...args: unknown[]): Promise<unknown> {
    const closing = await this.during(this.server.start({ type, workflowId: type, args }));
    return closing.as === 'completed' ? closing.result : closing;
  }

  /** The state under which Temporal's lists, and so the alerts, find the run. */
  listed(workflowId: string): unknown {
    return this.server.runOf(workflowId)?.shown['QuorumshiftState'];
  }

  /** Undefined until the workflow has read its configuration. */
  status(workflowId: string): Status | undefined {
    try {
      const answers = queries.map((name) => this.server.runOf(workflowId)?.query(name));
      return answers.find(Boolean) as Status | undefined;
    } catch (error) {
      if (String(error).includes('has not been read yet')) return undefined;
      throw error;
    }
  }

  /** Sends an update. @throws if the workflow refuses it */
  async request(workflowId: string, name: string, more: object = {}): Promise<unknown> {
    const usual = { operationId: this.server.newId(), by: 'operator', reason: 'a test' };
    const given = { ...usual, member: null, ...more };
    return this.during(this.server.update(workflowId, { name, given }));
  }

  /** Sends the resume that names every pause and stop of the run itself. */
  lift(workflowId: string): Promise<unknown> {
    const holds = this.status(workflowId)?.accounts?.[0]?.holds ?? [];
    const lift = idsOf(holds.filter(({ subject }) => subject === workflowId));
    return this.request(workflowId, 'resume', { lift });
  }

  /** Makes the next start of this single migration undo its abandon. */
  async nameAbandon(workflowId: string): Promise<void> {
    const situation = await this.during(
      new Resuming(this.server, this.control).situation(workflowId),
    );
    this.lifts = situation?.next?.lift ?? [];
  }

  /** Runs until the workflow shows this wait. @returns its reason */
  async waits(workflowId: string, kind: string): Promise<string> {
    await this.during(async () => {
      do await this.world.sleep(3_000);
      while (this.status(workflowId)?.waiting?.kind !== kind);
    });
    return this.status(workflowId)?.waiting?.reason ?? '';
  }

  /** Runs until the workflow has closed. @returns its outcome, or else how it has closed */
  async ends(workflowId: string): Promise<unknown> {
    await this.until(() => this.server.runOf(workflowId)?.closing != null);
    const closing = this.server.runOf(workflowId)?.closing;
    return closing?.as === 'completed' ? (closing.result as Status).outcome : closing?.as;
  }

  /** Runs until the agent has ended this step, of which the workflow has not heard yet. */
  after(step: string): Promise<void> {
    return this.until(() => this.steps.includes(step));
  }

  pass(ms: number): Promise<void> {
    return this.during(this.world.sleep(ms));
  }

  async during<Result>(work: Promise<Result> | (() => Promise<Result>)): Promise<Result> {
    const result = typeof work === 'function' ? work() : work;
    let isOver = false;
    void Promise.allSettled([result]).then(() => (isOver = true));
    this.world.after(0, () => {});
    await this.until(() => isOver);
    return result;
  }

  async until(holds: () => boolean): Promise<void> {
    const { world } = this;
    const limit = world.after(longestWaitMs, () => {
      const waits = this.server.runningIds().map((id) => [id, this.status(id)?.waiting]);
      world.violate('the test waits in vain', JSON.stringify(waits));
    });
    await world.run(holds);
    limit.cancel();
    if (world.violation !== null) throw new Error(Object.values(world.violation).join(': '));
  }

  /** A test may replace this callback. */
  beforeTask: AgentObserver['beforeTask'] = () => {};

  afterTask(node: RaftNode, { name }: ActivityTask, answer: unknown): void {
    if (answer !== null && isPhase(name)) this.steps.push(`${node.name} ${name}`);
  }

  beforeStop(node: RaftNode): void {
    const group = this.group(node.cluster);
    if (group.isUp(node) && !group.nodes.every((other) => group.isUp(other)))
      this.world.violate('a member that the quorum needs is stopped', node.name);
  }
}
