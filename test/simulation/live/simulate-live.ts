/** One live migration from its start to its end, under the faults of a plan. */
import { ApplicationFailure } from '@temporalio/common';

import type { StepAnswer } from '../../../activities/contract.ts';
import { InvariantError, messageOf } from '../../../core/errors.ts';
import { contractVersion } from '../../../core/ids.ts';
import { isPhase } from '../../../core/phases.ts';
import type { ReplicaStatus } from '../../../host/proto/gen/storage_host_admin.ts';
import { migrationInputSchema } from '../../../schemas/migration.ts';
import { families } from '../machine/disks.ts';
import { host } from '../machine/machine.ts';
import { directories } from '../replica/model.ts';
import { checkResult } from '../replica/true-status.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import { ControlPlane } from '../rollout/control-plane.ts';
import { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import { LiveFaults } from './faults.ts';
import { handBackAndReturn } from './hand-back.ts';
import { HostedNode } from './hosted-node.ts';
import { LiveMachine, onlySite, replica, uriOf, type LiveObserver, type Site } from './machine.ts';
import { LiveModel } from './model.ts';
import { LiveOperator } from './operator.ts';
import type { LivePlan } from './plan.ts';

/** Far longer than all faults of a plan and their remedies take. */
const limitMs = 2 * 60 * 60_000;

/** How many times a failed run is started again from its record. */
const restarts = 8;

export async function simulateLive(world: World, plan: LivePlan): Promise<void> {
  await new LiveSimulation(world, plan).run();
}

class LiveSimulation implements LiveObserver {
  readonly #world: World;
  readonly #site: Site;
  readonly #server: Server;
  readonly #machine: LiveMachine;
  readonly #model: LiveModel;
  readonly #node: HostedNode;
  readonly #operator: LiveOperator;
  readonly #control: ControlPlane;
  readonly #faults: LiveFaults;
  /** The most writes that the node makes during one step. Some nodes are idle. */
  readonly #writesInStep: number;
  readonly #hasFaults: boolean;
  #failedRuns = 0;
  #isOver = false;

  constructor(world: World, plan: LivePlan) {
    const site = (this.#site = { ...onlySite, hashicorp: plan.hashicorp });
    const source = families.expand(uriOf(site, 'source'));
    const target = families.expand(uriOf(site, 'target'));
    const names = { contractVersion, migrationId: 'm1', replica, host, requestedBy: 'operator' };
    const input = migrationInputSchema.parse({ ...names, source, target, policy: plan.policy });
    const server = (this.#server = new Server(world));
    // The control plane checks the notifications.
    this.#control = new ControlPlane(server, []);
    const machine = (this.#machine = new LiveMachine(server, this, {
      site,
      settings: plan.host,
    }));
    const model = (this.#model = new LiveModel(world, machine.disks));
    const node = (this.#node = new HostedNode(world, model, site));
    const operator = (this.#operator = new LiveOperator(server, { input, machine, model }));
    this.#faults = new LiveFaults({ server, machine, node, model, operator }, plan.faults);
    this.#world = world;
    this.#hasFaults = plan.faults.some(({ kind }) => kind !== 'operator rolls back');
    this.#writesInStep = world.pick([0, 2, 4]);
  }

  async run(): Promise<void> {
    const [world, machine, node] = [this.#world, this.#machine, this.#node];
    world.after(0, async () => {
      await machine.disks.format();
      await machine.startHost();
      for (let writes = world.between(4, 12); writes > 0; writes -= 1) await node.work();
      machine.agent.start();
      this.#operator.start();
      void this.#repeat(world.pick([20_000, 200_000]), () => node.work());
      void this.#repeat(10_000, async () => node.isRunning || node.work());
      void this.#repeat(40_000, () => this.#look());
    });
    world.after(limitMs, () => {
      const status = this.#operator.status();
      world.violate('the migration does not end', `${status?.phase}: ${status?.waiting?.reason}`);
    });
    await world.run(() => this.#isOver);
  }

  async beforeTask(task: ActivityTask): Promise<void> {
    if (task.name === 'finalize') this.#model.setWhole('old', false);
    if (task.name === 'finalize') this.#control.model.noteFinalize();
    if (task.name === 'discard') this.#model.setWhole('new', false);
    await this.#faults.beforeTask(task);
    if (isPhase(task.name)) void this.#writeMeanwhile();
  }

  afterTask({ name }: ActivityTask, ending: { result: unknown } | { error: unknown }): void {
    if ('error' in ending) return this.#failed(name, ending.error);
    if (name === 'checkSoak') this.#world.reached.add('phase soak');
    if (!isPhase(name)) return;
    const { result } = ending.result as StepAnswer;
    const what = result.outcome === 'done' ? name : `${name}: ${result.outcome}`;
    this.#world.reached.add(`phase ${name}`).add(`phase ${what}`);
    this.#noteOnce('agent', what);
    if (what === 'mirror') this.#model.setWhole('new', true);
    void checkResult(this.#world, this.#machine, result);
  }

  /**
   * Makes a change, subject to faults and to the model's checks. Some changes take time, so that
   * the node's writes fall between those of a step.
   */
  readonly watch: LiveObserver['watch'] = async (change, make) => {
    if (this.#world.oneIn(6)) await this.#world.sleep(this.#world.between(1, 10));
    await this.#faults.beforeChange();
    await this.#model.around(change, make);
  };

  readonly probe: LiveObserver['probe'] = async () => {
    if (this.#faults.failingProbes === 0) return this.#node.isRunning ? null : 'it does not answer';
    this.#faults.failingProbes -= 1;
    return 'exit code 1';
  };

  #failed(name: string, error: unknown): void {
    const code = error instanceof ApplicationFailure ? error.type : null;
    this.#world.reached.add(`error ${code ?? 'without a code'}`);
    this.#noteOnce('agent', `${name} fails: ${code ?? messageOf(error)}`);
    if (error instanceof InvariantError || error instanceof TypeError) {
      this.#world.violate('the agent has a bug', error.stack ?? '');
    }
  }

  async #writeMeanwhile(): Promise<void> {
    for (let left = this.#world.between(0, this.#writesInStep); left > 0; left -= 1) {
      await this.#world.sleep(this.#world.between(0, 80));
      await this.#node.work();
    }
  }

  async #look(): Promise<void> {
    const [world, operator, { isCalm }] = [this.#world, this.#operator, this.#faults];
    const isTroubled = await operator.lookAtHost({ isCalm, nodeRuns: this.#node.isRunning });
    this.#isOver = operator.hasGivenUp;
    if (isTroubled) return;
    const closing = this.#server.runOf(operator.workflowId)?.closing;
    if (closing == null) return operator.look(this.#faults.isCalm);
    const outcome = closing.as === 'completed' ? operator.status()?.outcome : closing.as;
    const error = closing.as === 'failed' ? (closing.error.cause ?? closing.error) : null;
    const ending = error === null ? `${outcome}` : `${outcome}: ${messageOf(error)}`;
    this.#noteOnce('status', `the run has ended as ${ending}`);
    world.reached.add(`outcome ${outcome}`);
    operator.checkAdvice();
    if (!this.#faults.isCalm) return;
    if (outcome === 'finalized' || outcome === 'rolled-back' || operator.hasPromoted) {
      return this.#checkEnd(outcome);
    }
    if (error !== null) this.#failedRuns += 1;
    if (this.#failedRuns <= restarts) {
      world.note('operator', 'resume --from-record');
      return operator.start();
    }
    this.#isOver = true;
    if (await this.#model.hasSoundCopy()) world.violate('the migration cannot go on', ending);
  }

  /**
   * Restarts the node, and checks that it finds all its data, stored where the outcome says. If
   * possible, it then tests a handover to the node and back.
   */
  async #checkEnd(outcome: string | null | undefined): Promise<void> {
    const shown = (await this.#node.restart()) ? await this.#operator.show() : null;
    if (shown === null) return;
    await this.#checkOutcome(outcome, shown);
    const [machine, node, model, faults] = [this.#machine, this.#node, this.#model, this.#faults];
    faults.disarm();
    const { hashicorp } = this.#site;
    if (hashicorp !== undefined && outcome === 'finalized')
      this.#world.reached.add(`${hashicorp.source} to ${hashicorp.target}`);
    // The Go client never takes its storage back.
    if (!model.isDamaged && faults.isCalm && hashicorp === undefined)
      await handBackAndReturn(this.#world, { machine, node, model, faults });
    this.#isOver = true;
  }

  async #checkOutcome(outcome: string | null | undefined, shown: ReplicaStatus): Promise<void> {
    const wrong = (text: string) => this.#world.violate('the outcome is wrong', text);
    if (shown.migrationId !== '') wrong(`${outcome}, but ${shown.migrationId} owns the replica`);
    if (this.#operator.hasPromoted && !this.#hasFaults) wrong('a healthy pair needed a promotion');
    if (this.#operator.hasPromoted) return;
    const side = outcome === 'finalized' ? 'target' : 'source';
    const wanted = directories[side];
    const actual = shown.primary?.logUri;
    if (actual !== families.expand(uriOf(this.#site, side)).log)
      wrong(`${outcome}, but the primary is ${actual}`);
    const left = await this.#model.leftOnSource(wanted);
    if (left.length > 0) wrong(`${outcome}, but ${left.join(' ')} stays behind unasked`);
    const missing = this.#model.isDamaged ? [] : await this.#model.missingAt(wanted);
    if (missing.length > 0) wrong(`${outcome}, but ${wanted} lacks ${missing.join(' ')}`);
  }

  async #repeat(aboutMs: number, work: () => Promise<unknown>): Promise<void> {
    for (;;) {
      await this.#world.sleep(this.#world.between(aboutMs / 4, aboutMs));
      await work();
    }
  }

  /** Adds a note to the trace unless it repeats the last one, as the retries of a step do. */
  #noteOnce(who: string, what: string): void {
    if (!this.#world.trace.at(-1)?.endsWith(` ${what}`)) this.#world.note(who, what);
  }
}
