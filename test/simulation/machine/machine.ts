/** A machine with its disks, one node, the node's supervisor, and the real agent's activities. */
import { ApplicationFailure } from '@temporalio/common';

import type { AgentContext } from '../../../activities/agent-context.ts';
import {
  createControlActivities,
  createHostActivities,
} from '../../../activities/create-activities.ts';
import type { HookRun } from '../../../activities/hooks/hook-runner.ts';
import { hostControlTaskQueue, hostTaskQueue } from '../../../core/ids.ts';
import { quiet } from '../../../core/log.ts';
import { agentConfigSchema } from '../../../schemas/agent-config.ts';
import type { FileHolder } from '../../../storage/binding/fences/open-files.ts';
import { shells } from '../boundaries/hooks.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import type { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import { diskNames, Disks, families } from './disks.ts';
import { allowingMemory } from './memory-instance.ts';
import { ProcessFiles, type Watch } from './process-files.ts';
import { RaftNode } from './raft-node.ts';
import { singleStep } from './single-step.ts';

/** The points at which faults are injected and checks are made. */
export interface MachineObserver {
  /** Called before an activity's attempt, which may be lost or killed here. */
  beforeTask(task: ActivityTask): Promise<void>;
  /** Whether a fault is planned before a step that would otherwise share an activity. */
  needsSingleSteps(): boolean;
  afterTask(task: ActivityTask, ending: { result: unknown } | { error: unknown }): void;
  /** Around each change that the agent makes on a disk. */
  readonly watch: Watch;
  /** @returns the hook's failure, or null to let the hook run */
  beforeHook(run: HookRun): Promise<string | null>;
  /** Before the node starts on its directory. */
  beforeStart(by: 'hook' | 'supervisor'): Promise<void>;
}

const hook = { exec: ['hook'] };

export const host = 'm1';

const config = agentConfigSchema.parse({
  host,
  stateDir: '/state',
  roots: ['/old', '/new'],
  hooks: { stop: hook, repoint: hook, start: hook, probe: hook },
});

type Activities = Record<string, (request: never) => Promise<unknown>>;

interface Agent {
  readonly files: ProcessFiles;
  readonly activities: Activities;
  readonly tasks: Set<ActivityTask>;
}

export class Machine {
  readonly disks: Disks;
  readonly node: RaftNode;
  readonly #world: World;
  readonly #agentId: string;
  readonly #observer: () => MachineObserver;
  #agent: Agent | null = null;
  #clone: Agent | null = null;
  /** The supervisor keeps the node running, unless the stop hook has said otherwise. */
  #isWanted = true;
  #lastHook: Promise<unknown> = Promise.resolve();
  #boots = 0;

  constructor(server: Server, directory: string, observer: () => MachineObserver) {
    this.#world = server.world;
    this.#agentId = server.newId();
    this.#observer = observer;
    this.disks = new Disks(server.world);
    this.node = new RaftNode(server.world, this.disks, directory);
    for (const queue of [hostTaskQueue(host), hostControlTaskQueue(host)]) {
      server.activities.pollers.set(queue, (task) => this.#take(task));
    }
  }

  startAgent(): void {
    if (this.#agent !== null) return;
    const files = new ProcessFiles(this.disks, (change, make) =>
      this.#observer().watch(change, make),
    );
    shells.set(files, (run) => this.#queueHook(run));
    this.#agent = this.#agentOn(files, `boot ${this.#boots}`);
  }

  /**
   * Copies the machine, and starts the agent of the copy, which takes half of the tasks.
   * @param watch wraps each change on the copy's disks
   */
  async clone(watch: Watch): Promise<void> {
    const disks = new Disks(this.#world);
    await disks.format();
    for (const name of diskNames) await disks.replace(name, await this.disks.content(name));
    const files = new ProcessFiles(disks, watch);
    shells.set(files, async () => null);
    this.#clone = this.#agentOn(files, 'the clone');
  }

  stopClone(): void {
    this.#clone = null;
  }

  #agentOn(files: ProcessFiles, computer: string): Agent {
    const context: AgentContext = {
      config,
      agentId: this.#agentId,
      runsOn: { computer, process: 'pid 1' },
      files,
      families,
      findHolders: async (paths) => this.holders(paths),
      now: () => new Date(this.#world.nowMs),
      memberAdapter: () => null,
      log: quiet,
    };
    const steps = allowingMemory(createHostActivities(context));
    const activities = { ...steps, ...createControlActivities(context) };
    return { files, activities, tasks: new Set() };
  }

  /**
   * Kills the agent, which its supervisor restarts. Also stops a clone, which could not be told
   * from the agent if it answered alone.
   */
  killAgent(): void {
    this.stopClone();
    for (const task of this.#agent?.tasks ?? []) task.loseContact();
    this.#agent?.files.kill();
    this.#agent = null;
    this.#world.after(this.#world.between(1_000, 90_000), () => this.startAgent());
  }

  /** Most nodes are started at boot, whether or not a migration has stopped them. */
  losePower(): void {
    this.killAgent();
    this.node.stop();
    this.disks.losePower();
    this.#boots += 1;
    const isStarted = this.#isWanted || this.#world.oneIn(2);
    if (isStarted) this.#world.after(this.#world.between(1_000, 20_000), () => this.supervise());
  }

  /** A snapshot of the virtual machine. @returns a function that reverts to it, and boots */
  async snapshot(): Promise<() => Promise<void>> {
    const [{ directory }, isWanted] = [this.node, this.#isWanted];
    const revertDisks = await this.disks.snapshot();
    return async () => {
      this.node.directory = directory;
      this.#isWanted = isWanted;
      this.losePower();
      await revertDisks();
    };
  }

  /** The supervisor starts the node, possibly although the stop hook has stopped it. */
  async supervise(): Promise<void> {
    // No fence would keep the node from opening an instance in memory.
    const isUnguarded = !this.#isWanted && this.node.directory === this.disks.inMemory;
    if (this.node.runsOn !== null || isUnguarded) return;
    await this.#observer().beforeStart('supervisor');
    if (await this.node.start()) this.#world.note('node', `restarts on ${this.node.directory}`);
  }

  /** The node writes, or is restarted if it has crashed. */
  async tick(): Promise<void> {
    if (this.node.runsOn !== null) await this.node.work();
    else if (this.#isWanted && this.#world.oneIn(3)) await this.supervise();
  }

  #take(task: ActivityTask): Promise<unknown> | null {
    const agent = this.#agent;
    const activity = this.#clone?.activities[task.name];
    if (agent !== null && activity !== undefined && this.#world.oneIn(2)) return task.run(activity);
    return agent && this.#work(agent, task);
  }

  async #work(agent: Agent, task: ActivityTask): Promise<unknown> {
    const activity = agent.activities[task.name];
    if (activity === undefined) throw ApplicationFailure.nonRetryable(`no activity ${task.name}`);
    agent.tasks.add(task);
    try {
      await this.#observer().beforeTask(task);
      const isSingle = this.#observer().needsSingleSteps();
      const result = await task.run(isSingle ? singleStep(activity) : activity);
      if (agent.files.isAlive) this.#observer().afterTask(task, { result });
      return result;
    } catch (error) {
      if (agent.files.isAlive) this.#observer().afterTask(task, { error });
      throw error;
    } finally {
      agent.tasks.delete(task);
    }
  }

  /** A hook outlives its agent, but not a power loss. The next one waits for it (OPS-7). */
  #queueHook(run: HookRun): Promise<string | null> {
    const boots = this.#boots;
    const ended = this.#lastHook.then(async () => {
      await this.#world.sleep(this.#world.between(10, 3_000));
      const failure = await this.#observer().beforeHook(run);
      return boots === this.#boots ? (failure ?? this.#carryOut(run)) : 'the machine lost power';
    });
    this.#lastHook = ended;
    return ended;
  }

  async #carryOut({ hook: name, env }: HookRun): Promise<string | null> {
    const { node } = this;
    const directory = (env['QUORUMSHIFT_LOG_URI'] ?? '').replace(/^\w+:\/\/|\/log$/g, '');
    const isNested = env['QUORUMSHIFT_FAMILY'] === 'nested';
    if (name === 'repoint') node.directory = isNested ? `${directory}/nested` : directory;
    if (name === 'stop') node.stop();
    if (name === 'stop' || name === 'start') this.#isWanted = name === 'start';
    if (name === 'start' && node.runsOn === null) {
      await this.#observer().beforeStart('hook');
      if (!(await node.start())) return 'the node did not start';
    }
    return name === 'probe' && node.runsOn === null ? 'the node does not answer' : null;
  }

  /** A running node holds its directories, also under their parked names. */
  holders(paths: readonly string[]): FileHolder[] {
    const { runsOn } = this.node;
    const outer = runsOn?.replace(/\/nested$/, '');
    const held = paths.filter((path) => outer !== undefined && path.startsWith(outer));
    return held.map((path) => ({ pid: 1, command: 'node', what: 'descriptor', path }));
  }
}
