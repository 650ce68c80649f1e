/**
 * The operator of a cluster unseals servers, starts those that have crashed, and follows the
 * printed remedies, each after the plan's reaction time. A server that the product has stopped is
 * left to the product.
 */
import { lastSeenIn } from '../../../client/temporal/last-seen.ts';
import { messageOf } from '../../../core/errors.ts';
import { clusterView } from '../../../core/view/cluster-view.ts';
import { replicaView, type ReplicaReport } from '../../../core/view/replica-view.ts';
import { answerTo, type RunView } from '../../../core/view/run-view.ts';
import { Operator } from '../rollout/operator.ts';
import type { Server } from '../temporal/server.ts';
import type { StartOptions } from '../temporal/workflow-run.ts';
import type { World } from '../world.ts';
import { cluster, type Member } from './member.ts';
import type { Model } from './model.ts';
import type { Plan } from './plan.ts';
import { ServerMember } from './server-member.ts';
import { migrationStart, rolloutStart, rolloutWorkflowId } from './starts.ts';

interface Parts {
  readonly plan: Plan;
  readonly members: readonly Member[];
  readonly model: Model;
}

const ignore = () => {};

export class ClusterOperator extends Operator {
  readonly #server: Server;
  readonly #world: World;
  readonly #parts: Parts;
  /** The runs that have not reached an outcome. */
  readonly #open: Set<StartOptions>;
  /** By subject: what the operator has noticed there, and when. */
  readonly #noticed = new Map<string, { readonly what: string | null; readonly atMs: number }>();

  constructor(server: Server, parts: Parts) {
    super(server, { requested: ignore, retried: ignore, leftOut: ignore, stands: ignore });
    const { plan, members } = parts;
    this.#server = server;
    this.#world = server.world;
    this.#parts = parts;
    this.#open = new Set(
      plan.by === 'rollout'
        ? [rolloutStart(plan, members)]
        : members.map((one) => migrationStart(plan, one)),
    );
  }

  get isDone(): boolean {
    return this.#open.size === 0;
  }

  /** The members of a lost rollout get no orders until the rollout is started again. */
  get isRolloutLost(): boolean {
    return this.#endingOf(rolloutWorkflowId) === 'terminated';
  }

  /** Single migrations are started without regard for each other. */
  async start(): Promise<void> {
    for (const start of [...this.#open]) {
      void this.#server.start(start);
      await this.#world.sleep(this.#world.pick([0, 20_000, 100_000]));
    }
  }

  /**
   * After all runs have ended, checks that a server that was reverted by hand can migrate again.
   */
  migrateRevertedAgain(): void {
    const { plan, members, model } = this.#parts;
    for (const member of members.filter((one) => model.of(one).isAltered)) {
      const policy = { ...plan.policy, approval: 'none' } as const;
      const start = migrationStart({ ...plan, policy }, member, `m${this.#world.elapsedMs}`);
      this.#world.note('operator', `migrates ${member.member} again`);
      model.of(member).isAltered = false;
      this.#open.add(start);
      void this.#server.start(start);
    }
  }

  /** What `status` prints for the member, and then for its rollout; nothing without a migration. */
  viewsOf(member: Member): RunView[] {
    const own = this.#reportOf(member).map(replicaView);
    return own.length === 0 ? [] : [...own, ...this.#rolloutView(this.#parts.members)];
  }

  /** Whether `status` would learn from the member's machine that its node is down. */
  asksMachine({ workflowId }: Member): boolean {
    const status = this.status(workflowId);
    return status?.accounts?.[0]?.ask !== undefined;
  }

  /** Whether the member soaks with no decision pending, or its migration was finalized. */
  isAtRest({ workflowId }: Member): boolean {
    const status = this.status(workflowId);
    if (status === undefined) return this.#endingOf(workflowId) === 'finalized';
    return 'view' in status && status.phase === 'soak' && status.requested == null;
  }

  /** @param isDirect sends the request to the member, and bypasses its rollout */
  rollBack({ member, workflowId }: Member, { isDirect = false } = {}): Promise<boolean> {
    return this.#server.isRunning(rolloutWorkflowId) && !isDirect
      ? this.request(rolloutWorkflowId, 'rollback', { member })
      : this.request(workflowId, 'rollback');
  }

  async requestOfAll(action: string): Promise<void> {
    for (const { workflowId } of this.#open) await this.request(workflowId, action);
  }

  async finalizeUnhealthy(): Promise<void> {
    for (const member of this.#parts.members) this.#parts.model.of(member).isExcused = true;
    for (const { workflowId } of this.#open)
      await this.#update(workflowId, 'allow', { allow: ['unhealthy-node'] });
    await this.requestOfAll('complete');
  }

  async work(): Promise<void> {
    this.look();
    for (const member of this.#parts.members) {
      await this.#tend(member);
      for (const report of this.#reportOf(member))
        await this.#follow(member.workflowId, replicaView(report));
    }
    for (const view of this.#rolloutView()) await this.#follow(rolloutWorkflowId, view);
    for (const start of this.#open) await this.#restartUnlessEnded(start);
  }

  async #tend(member: Member): Promise<void> {
    const [world, server] = [this.#world, member instanceof ServerMember ? member : null];
    const hasCrashed = !member.hasProcess && !member.isStopped && server?.isInRepair !== true;
    if (!this.#isDue(member.name, member.isSealed ? 'sealed' : hasCrashed ? 'crashed' : null))
      return;
    if (member.isSealed) {
      world.note('operator', `unseals ${member.member}`);
      world.reached.add('a server is unsealed');
      server?.unseal();
    } else if (server?.crashesOnTarget === true) await this.rollBack(member);
    else if (world.nowMs >= member.neglectedUntilMs) {
      world.note('operator', `starts ${member.member}`);
      await member.start();
    }
  }

  async #follow(workflowId: string, { waiting, actions }: RunView): Promise<void> {
    if (!this.#isDue(workflowId, waiting?.kind ?? null) || waiting === null) return;
    await this.#repairAsPrinted(workflowId, `${waiting.reason} ${waiting.remedy}`);
    const own = this.#parts.members.find((one) => one.workflowId === workflowId);
    if (own instanceof ServerMember) await this.#choose(own, actions);
    const answer = answerTo(waiting, actions);
    // A rollout's members are steered through the rollout, unless it refers to a member's status.
    const [rollout] = workflowId === rolloutWorkflowId ? [] : this.#rolloutView();
    const isReferred = rollout?.waiting?.kind === 'member' && answer === 'resume';
    if (answer === null || (rollout !== undefined && !isReferred)) return;
    await this.request(workflowId, answer === 'finalize' ? 'complete' : answer);
  }

  async #repairAsPrinted(workflowId: string, text: string): Promise<void> {
    const { members, model } = this.#parts;
    const named = members.filter(
      (one) => one.workflowId === workflowId || text.includes(one.member),
    );
    if (text.includes('--allow dependent-units')) await this.#allowDependents(workflowId);
    const [backup] = /\/old\/[^\s"]*\.bak/.exec(text) ?? [];
    for (const member of named.filter((one) => one instanceof ServerMember)) {
      member.site.repairAsPrinted(text);
      if (text.includes(`quorumshift adopt ${member.name}`)) await this.#adopt(member);
      if (backup === undefined || model.of(member).backupSinceMs === Infinity) continue;
      if (!(await member.directory.has(backup))) continue;
      this.#world.note('operator', `${member.member}: removes ${backup}`);
      await member.directory.remove(backup);
      model.of(member).backupSinceMs = Infinity;
    }
  }

  async #allowDependents(workflowId: string): Promise<void> {
    for (const one of this.#parts.members)
      if (one instanceof ServerMember) one.site.isDependentAllowed = true;
    await this.#update(workflowId, 'allow', { allow: ['dependent-units'] });
  }

  async #update(workflowId: string, name: string, more: object): Promise<void> {
    const given = { by: 'operator', operationId: `${name}-${this.#world.nowMs}`, ...more };
    if (this.#server.isRunning(workflowId))
      await this.#server.update(workflowId, { name, given }).catch(() => {});
  }

  /** Makes the choices that only the member's own status offers. */
  async #choose(member: ServerMember, actions: readonly string[]): Promise<void> {
    const { workflowId } = member;
    if (actions.includes('accept target-lost') && member.isDamaged) {
      this.#world.note('operator', `gives up the target of ${member.member}`);
      member.mayBeBehind = true;
      await this.#update(workflowId, 'accept', { loss: 'target-lost', reason: 'damaged' });
    } else if (actions.includes('accept target-behind') && member.isDamaged && member.isStopped) {
      // The rollback was cancelled, but the server cannot run on that target.
      await this.rollBack(member);
    }
    if (!actions.includes('resume --allow reverted-machine')) return;
    this.#world.note('operator', `continues on ${member.member}`);
    for (const one of this.#parts.members) {
      const isAsking = this.status(one.workflowId)?.waiting?.code === 'record.reverted';
      if (isAsking) this.#parts.model.of(one).isReverted = false;
    }
    const steered = this.#server.isRunning(rolloutWorkflowId) ? rolloutWorkflowId : workflowId;
    await this.#update(steered, 'allow', { allow: ['reverted-machine'] });
  }

  /** After a recovery by peers.json, a resume would do too. */
  async #adopt(member: ServerMember): Promise<void> {
    const seen = this.#parts.model.of(member);
    if (!member.hasProcess || (!seen.isAltered && this.#world.oneIn(2))) return;
    this.#world.note('operator', `adopts the storage of ${member.member}`);
    this.#world.reached.add('storage is adopted');
    await member
      .adopt()
      .catch((error: unknown) =>
        this.#world.violate('an offered adoption is refused', messageOf(error)),
      );
    seen.isAltered = false;
  }

  async #restartUnlessEnded(start: StartOptions): Promise<void> {
    const { workflowId } = start;
    const ending = this.#endingOf(workflowId);
    if (ending === null) return;
    const isOutcome = ['finalized', 'rolled-back', 'partly', 'abandoned'].includes(ending);
    if (!isOutcome && !this.#isDue(workflowId, ending)) return;
    this.#world.note('status', `${workflowId} has ended: ${ending}`);
    if (isOutcome) {
      this.#world.reached.add(`outcome ${ending}`);
      this.#open.delete(start);
    } else {
      await this.#repairAsPrinted(workflowId, ending);
      const last = workflowId === rolloutWorkflowId ? undefined : this.#server.runOf(workflowId);
      const args = [Object.assign({}, start.args[0], lastSeenIn(last?.received ?? []))];
      void this.#server.start({ ...start, args });
    }
  }

  /** Returns a closed workflow's outcome, or why it has none. Null while the workflow is open. */
  #endingOf(workflowId: string): string | null {
    const closing = this.#server.runOf(workflowId)?.closing;
    if (closing?.as === 'completed') return (closing.result as { outcome: string }).outcome;
    if (closing?.as === 'failed') return messageOf(closing.error.cause ?? closing.error);
    return closing?.as ?? null;
  }

  /** Returns true each time that the same observation has lasted for the reaction time. */
  #isDue(subject: string, what: string | null): boolean {
    const { nowMs } = this.#world;
    const noticed = this.#noticed.get(subject);
    const isSame = noticed?.what === what;
    const isDue = isSame && nowMs >= noticed.atMs + this.#parts.plan.reactionMs;
    if (isDue || !isSame) this.#noticed.set(subject, { what, atMs: nowMs });
    return isDue && what !== null;
  }

  #reportOf({ member, workflowId }: Member): ReplicaReport[] {
    const status = this.status(workflowId);
    if (status === undefined || !('view' in status)) return [];
    return [{ run: 'running', status, replica: { cluster, member }, progress: null }];
  }

  /** @param members the members whose own status the view includes, which takes time */
  #rolloutView(members: readonly Member[] = []): RunView[] {
    const status = this.status(rolloutWorkflowId);
    if (status === undefined || !('members' in status)) return [];
    const migrations = members.flatMap((member) => this.#reportOf(member));
    return [clusterView({ run: 'running', status, migrations })];
  }
}
