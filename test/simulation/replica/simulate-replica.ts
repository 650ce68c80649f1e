/** One stopped migration from its start to its end, under the faults of a plan. */
import { dirname } from 'node:path';

import { ApplicationFailure } from '@temporalio/common';

import type { StepAnswer } from '../../../activities/contract.ts';
import { InvariantError, messageOf } from '../../../core/errors.ts';
import { contractVersion } from '../../../core/ids.ts';
import type { Side } from '../../../core/migration/losses.ts';
import { isPhase } from '../../../core/phases.ts';
import { migrationInputSchema } from '../../../schemas/migration.ts';
import { adoptStorage } from '../../../storage/binding/migration/adoption.ts';
import { RecordStore } from '../../../storage/binding/record/record-store.ts';
import { host, Machine, type MachineObserver } from '../machine/machine.ts';
import { ProcessFiles } from '../machine/process-files.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import { ControlPlane } from '../rollout/control-plane.ts';
import { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import { Faults } from './faults.ts';
import { directoriesOf, Model } from './model.ts';
import { continuing, Operator } from './operator.ts';
import type { Plan } from './plan.ts';
import { checkOutcome, checkResult } from './true-status.ts';
import { families } from '../machine/disks.ts';

/** Far longer than all faults of a plan and their remedies take. */
const limitMs = 6 * 60 * 60_000;

/** How many times a failed run is started again from its record. */
const restarts = 3;

/** The node is down during these, and a rollback needs no space for a copy (SPACE-2). */
const copySteps = ['fence', 'look', 'copy', 'publish', 'validate', 'digest-again', 'swap'];

export async function simulateReplica(world: World, plan: Plan): Promise<void> {
  await new ReplicaSimulation(world, plan).run();
}

class ReplicaSimulation implements MachineObserver {
  readonly #world: World;
  readonly #server: Server;
  readonly #machine: Machine;
  readonly #model: Model;
  readonly #operator: Operator;
  readonly #faults: Faults;
  readonly #directories: Readonly<Record<Side, string>>;
  #failedRuns = 0;
  #isOver = false;

  constructor(world: World, { policy, faults, inMemory, inPlace, hasSafeguards }: Plan) {
    const directories = directoriesOf(inPlace);
    this.#directories = directories;
    const server = new Server(world);
    // The control plane checks the notifications.
    void new ControlPlane(server, []);
    const machine = new Machine(server, directories.source, () => this);
    machine.disks.inMemory = inMemory === undefined ? null : directories[inMemory];
    world.reached.add(`in memory: ${inMemory ?? 'neither'}`);
    world.reached.add(`in place: ${inPlace ?? 'no'}`);
    const urisOf = (directory: string) =>
      directory.endsWith('/nested')
        ? families.expand(`nested://${dirname(directory)}`)
        : machine.disks.urisOf(directory);
    const model = new Model(world, machine.disks, inPlace !== undefined);
    const input = migrationInputSchema.parse({
      contractVersion,
      migrationId: 'm1',
      replica: { cluster: 'kv', member: 'n1' },
      host,
      source: urisOf(directories.source),
      target: urisOf(directories.target),
      policy: {
        allow: ['unchecked-group'],
        ...policy,
        ...(inPlace === 'compaction' && { compact: true }),
      },
      requestedBy: 'operator',
    });
    const operator = new Operator(server, { input, model });
    operator.hasSafeguards = hasSafeguards === true;
    this.#world = world;
    this.#server = server;
    this.#machine = machine;
    this.#model = model;
    this.#operator = operator;
    this.#faults = new Faults({ server, machine, model, operator }, faults);
    machine.node.onWrite = (write) => model.acknowledge(write);
    let isStoppedByHand = false;
    operator.restartNode = async (hasCrashed = false) => {
      if (isStoppedByHand || hasCrashed) await machine.supervise();
      isStoppedByHand = false;
    };
    operator.adopt = async () => {
      const site = { files: new ProcessFiles(machine.disks), stateDir: '/state' };
      const store = new RecordStore({ ...site, replica: input.replica, now: () => new Date() });
      const findHolders = async (paths: readonly string[]) => machine.holders(paths);
      const adoption = { ...site, families, findHolders, by: 'operator', reason: 'repaired' };
      const { log } = (await adoptStorage(store, adoption)).primary.uris;
      const { runsOn } = machine.node;
      if (inPlace === undefined && runsOn !== null && !log.includes(runsOn))
        world.violate('the wrong storage is adopted', `${log}, but the node runs on ${runsOn}`);
    };
    operator.onContinue = () => (model.isReverted = false);
    operator.stopNode = () => {
      isStoppedByHand ||= machine.node.runsOn !== null;
      world.note('operator', 'stops the node');
      machine.node.stop();
    };
  }

  async run(): Promise<void> {
    const [world, machine] = [this.#world, this.#machine];
    world.after(0, async () => {
      await machine.disks.format();
      await machine.node.start();
      for (let writes = world.between(3, 12); writes > 0; writes -= 1) await machine.node.work();
      machine.startAgent();
      this.#operator.start();
    });
    // Some nodes are idle, so that a target may still equal its proof.
    const writeEveryMs = world.pick([8_000, 60_000, 1_000_000]);
    this.#repeat(writeEveryMs, () => machine.tick());
    this.#repeat(40_000, () => this.#look());
    world.after(limitMs, () => {
      const { phase, waiting } = this.#operator.status() ?? {};
      world.violate('the migration does not end', `in ${phase}: ${waiting?.reason ?? 'no wait'}`);
    });
    await world.run(() => this.#isOver);
  }

  beforeTask(task: ActivityTask): Promise<void> {
    return this.#faults.beforeTask(task);
  }

  needsSingleSteps(): boolean {
    return this.#faults.awaitsFollower;
  }

  afterTask({ name }: ActivityTask, ending: { result: unknown } | { error: unknown }): void {
    const world = this.#world;
    if ('error' in ending) {
      const { error } = ending;
      const code = error instanceof ApplicationFailure ? error.type : null;
      world.reached.add(`error ${code ?? 'without a code'}`);
      this.#noteOnce(`${name} fails: ${code ?? messageOf(error)}`);
      const isRetried = error instanceof ApplicationFailure && error.nonRetryable !== true;
      if (isRetried && copySteps.includes(name) && error.message.includes('ENOSPC')) {
        world.violate('the node stays down for a retry on a full disk', name);
      }
      const isBug = error instanceof InvariantError || error instanceof TypeError;
      if (isBug) world.violate('the agent has a bug', error.stack ?? '');
    } else if (isPhase(name)) {
      const { result, follower } = ending.result as StepAnswer;
      this.#afterStep(result);
      if (follower !== undefined) this.#afterStep(follower.result);
    } else if (name === 'checkSoak') world.reached.add('phase soak');
  }

  #afterStep(result: StepAnswer['result']): void {
    const { did, outcome } = result;
    this.#world.reached.add(`phase ${did}`);
    this.#noteOnce(outcome === 'done' ? did : `${did}: ${outcome}`);
    if (did === 'copy') this.#model.copied();
    if (did === 'publish') this.#model.published();
    void checkResult(this.#world, this.#machine, result);
  }

  readonly watch: MachineObserver['watch'] = async (change, make) => {
    await this.#faults.beforeChange();
    await this.#model.around(change, make);
  };

  beforeHook: MachineObserver['beforeHook'] = (run) => this.#faults.beforeHook(run);

  beforeStart(by: 'hook' | 'supervisor'): Promise<void> {
    return this.#model.beforeStart(this.#machine.node.directory, by);
  }

  async #look(): Promise<void> {
    const [world, operator] = [this.#world, this.#operator];
    const closing = this.#server.runOf(operator.workflowId)?.closing;
    if (closing == null) return operator.look(this.#faults.isCalm);
    const status = operator.status();
    const outcome = closing.as === 'completed' ? status?.outcome : closing.as;
    const reason =
      closing.as === 'failed' ? `: ${messageOf(closing.error.cause ?? closing.error)}` : '';
    this.#noteOnce(`the run has ended as ${outcome}${reason}`, 'status');
    world.reached.add(`outcome ${outcome}`);
    const sides = { node: this.#machine.node, directories: this.#directories };
    if (status !== undefined) checkOutcome(world, sides, status);
    operator.checkAdvice();
    // A revert has left a rollback nothing to undo, so the operator has what was asked for.
    const isBack = outcome === 'abandoned' && operator.lastAction === continuing;
    if (isBack && status !== undefined)
      checkOutcome(world, sides, { ...status, outcome: 'rolled-back' });
    this.#isOver =
      outcome === 'finalized' ||
      outcome === 'rolled-back' ||
      isBack ||
      operator.hasGivenUp ||
      (outcome === 'abandoned' && operator.hasAdopted);
    if (this.#isOver || !this.#faults.isCalm) return;
    this.#failedRuns += closing.as === 'failed' ? 1 : 0;
    this.#isOver = this.#failedRuns > restarts;
    if (this.#isOver && (await this.#model.hasSoundCopy())) {
      world.violate('the migration cannot be continued', reason);
    }
    world.note('operator', 'resume --from-record');
    operator.start();
  }

  #repeat(aboutMs: number, work: () => Promise<void>): void {
    this.#world.after(this.#world.between(aboutMs / 4, aboutMs), async () => {
      await work();
      this.#repeat(aboutMs, work);
    });
  }

  /** Adds a note to the trace unless it repeats the last one, as the retries of a step do. */
  #noteOnce(what: string, who = 'agent'): void {
    if (this.#world.trace.at(-1)?.endsWith(` ${what}`) !== true) this.#world.note(who, what);
  }
}
