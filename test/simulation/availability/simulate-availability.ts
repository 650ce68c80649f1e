/** One cluster from the first start until every run has ended and every member serves. */
import type { StepAnswer } from '../../../activities/contract.ts';
import type { HookRun } from '../../../activities/hooks/hook-runner.ts';
import { InvariantError, messageOf } from '../../../core/errors.ts';
import { isPhase } from '../../../core/phases.ts';
import type { AgentObserver } from '../machine/agent-process.ts';
import { ControlPlane } from '../rollout/control-plane.ts';
import { Freezing } from '../rollout/freezing.ts';
import { isForward, isRollback } from '../rollout/model.ts';
import { RaftGroup } from '../rollout/raft-group.ts';
import { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import { Faults } from './faults.ts';
import { LiveMember } from './live-member.ts';
import type { Member, Surroundings } from './member.ts';
import { Model } from './model.ts';
import { ClusterOperator } from './operator.ts';
import type { Plan } from './plan.ts';
import { ServerMember } from './server-member.ts';

/** Far longer than all faults of a plan and their remedies take. */
const limitMs = 4 * 60 * 60_000;

/** The steps that a trace shows when they succeed. */
const shownSteps = /^(rollback-)?(stop|swap)$|^(start|probe|finalize|decide)/;

export async function simulateAvailability(world: World, plan: Plan): Promise<void> {
  await new ClusterSimulation(world, plan).run();
}

class ClusterSimulation implements Surroundings {
  readonly server: Server;
  readonly plan: Plan;
  readonly #control: ControlPlane;
  readonly #world: World;
  readonly #members: readonly Member[];
  readonly #group: RaftGroup;
  readonly #model: Model;
  readonly #operator: ClusterOperator;
  readonly #faults: Faults;
  readonly #freezing: Freezing;

  constructor(world: World, plan: Plan) {
    const server = (this.server = new Server(world));
    this.#world = world;
    this.plan = plan;
    this.#control = new ControlPlane(server, []);
    const members = (this.#members = Array.from(
      { length: plan.voters },
      (_, i) => new (i < plan.live ? LiveMember : ServerMember)(`n${i + 1}`, this),
    ));
    const program = plan.program === 'other' ? undefined : plan.program;
    const group = (this.#group = new RaftGroup(world, members, program));
    const model = (this.#model = new Model(world, plan, members));
    const operator = (this.#operator = new ClusterOperator(server, { plan, members, model }));
    const freezing = (this.#freezing = new Freezing(world, this.#control));
    this.#faults = new Faults(
      { server, plan, group, members, model, operator, freezing },
      plan.faults,
    );
  }

  async run(): Promise<void> {
    const [world, members] = [this.#world, this.#members];
    const { program, voters, live, change, by } = this.plan;
    world.note('plan', `${program}, ${voters} voters, ${live} live: ${change} by ${by}`);
    world.after(0, () => Promise.all(members.map((member) => member.install())));
    await world.run(() => members.every(({ agent }) => agent.isRunning));
    world.after(0, () => this.#operator.start());
    void this.#repeat(20_000, () => this.#look());
    void this.#repeat(world.pick([100_000, 1_000_000]), () => this.#write());
    world.after(limitMs, () => {
      const waits = members.flatMap((member) => this.#operator.viewsOf(member));
      world.violate(
        this.#group.leader === null
          ? 'the cluster does not serve again'
          : 'the remedies lead to no end',
        [...new Set(waits.map(({ waiting }) => waiting?.reason ?? 'no wait'))].join(' / '),
      );
    });
    const isOver = () =>
      this.#operator.isDone &&
      this.#faults.isCalm &&
      members.every((one) => this.#group.isUp(one) && !this.#model.of(one).isAltered);
    await world.run(isOver, () => this.#model.afterEvent());
  }

  group(): RaftGroup {
    return this.#group;
  }

  beforeHook(member: Member, run: HookRun): void {
    this.#model.beforeHook(member, run);
  }

  observerOf(member: Member): AgentObserver {
    return {
      beforeTask: async (task) => {
        const { name } = task;
        if (this.#group.isUp(member)) this.#freezing.beforeTask(member, task);
        if (name === 'stop' || name === 'rollback-stop') this.#faults.reach('stop', member);
        if (isForward(name)) this.#faults.reach('step', member);
        else if (isRollback(name)) this.#faults.reach('rollback step', member);
        if (name === 'copy' || name === 'mirror') await this.#world.sleep(this.plan.copyMs);
      },
      afterTask: ({ name }, ending) =>
        'error' in ending
          ? this.#failed(member, name, ending.error)
          : this.#finished(member, name, ending.result),
      watch: (change, make) => this.#model.around(member, change, make),
    };
  }

  #finished(member: Member, name: string, answer: unknown): void {
    if (shownSteps.test(name)) this.#world.note('agent', `${member.member}: ${name}`);
    if (name === 'own') this.#model.of(member).takenMs = this.#world.nowMs;
    if (member instanceof ServerMember)
      member.site.afterActivity(name, { isOnWal: member.backend === 'wal' });
    if (!isPhase(name)) return;
    this.#model.afterStep(member, name);
    if (name === 'probe' && (answer as StepAnswer).view.phase === 'soak')
      this.#faults.reach('soak', member);
    if (name !== 'finalize') return;
    if (member instanceof ServerMember) this.#model.afterFinalize(member);
    // The operator has accepted a crash that the model lets pass, and has the vendor fix it.
    if (member instanceof ServerMember) member.isOnTarget = member.crashesOnTarget = false;
    this.#faults.reach('finalize', member);
  }

  #failed(member: Member, name: string, error: unknown): void {
    const [world, text] = [this.#world, `${member.member}: ${name} fails: ${messageOf(error)}`];
    if (world.trace.at(-1)?.endsWith(text) !== true) world.note('agent', text);
    if (error instanceof InvariantError || error instanceof TypeError) {
      world.violate('the agent has a bug', error.stack ?? '');
    }
    this.#model.afterRefusal(member, messageOf(error));
  }

  async #look(): Promise<void> {
    if (this.#group.leader === null) this.#world.reached.add('the quorum is lost');
    for (const member of this.#members.filter(({ isStopped }) => isStopped)) {
      const waits = this.#operator.viewsOf(member).map(({ waiting }) => waiting);
      if (waits.length > 0 && !this.#operator.isRolloutLost)
        this.#model.checkWait(member, waits, this.#operator.asksMachine(member));
      else this.#model.of(member).progressMs = this.#world.nowMs;
    }
    for (const member of this.#members.filter((one) => this.#model.of(one).isAltered)) {
      const [own] = this.#operator.viewsOf(member);
      this.#model.checkNotified(member, own?.waiting ?? null, this.#control.notifications);
    }
    await this.#operator.work();
    if (this.#operator.isDone && this.#faults.isCalm) this.#operator.migrateRevertedAgain();
  }

  async #write(): Promise<void> {
    for (const member of this.#members) {
      if (this.#group.leader !== null && this.#group.isUp(member)) await member.write();
    }
  }

  async #repeat(aboutMs: number, work: () => Promise<void>): Promise<void> {
    for (;;) {
      await this.#world.sleep(this.#world.between(aboutMs / 4, aboutMs));
      await work();
    }
  }
}
