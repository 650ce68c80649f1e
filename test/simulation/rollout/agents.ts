/**
 * The machines of a rollout: the real agents' activities on the `memory` family, with records on a
 * file system in memory. Their hooks stop and start the nodes of simulated groups.
 */
import { ApplicationFailure } from '@temporalio/common';

import { recordStore, type AgentContext } from '../../../activities/agent-context.ts';
import type { KeepAliveRequest } from '../../../activities/contract.ts';
import {
  createControlActivities,
  createHostActivities,
} from '../../../activities/create-activities.ts';
import type { HookRun } from '../../../activities/hooks/hook-runner.ts';
import { hostControlTaskQueue, hostTaskQueue, type ReplicaName } from '../../../core/ids.ts';
import { isInTransition } from '../../../core/phases.ts';
import { agentConfigSchema } from '../../../schemas/agent-config.ts';
import type { BindingRecord } from '../../../schemas/binding-record.ts';
import type { RecordStore } from '../../../storage/binding/record/record-store.ts';
import { batchOf, EntryType } from '../../../storage/entry-batch.ts';
import { memoryFamily } from '../../../storage/families/memory/family.ts';
import { FamilyRegistry } from '../../../storage/family-registry.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { RescueWatch } from '../../../worker/recovery/rescue-watch.ts';
import { shells } from '../boundaries/hooks.ts';
import { allowingMemory } from '../machine/memory-instance.ts';
import { singleStep } from '../machine/single-step.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import type { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import type { RaftGroup, RaftNode } from './raft-group.ts';

export const families = new FamilyRegistry([memoryFamily]);

export type Activities = Readonly<Record<string, (request: never) => Promise<unknown>>>;

/** The points for faults and checks. Only activities that may change a replica reach them. */
export interface AgentObserver {
  beforeTask(node: RaftNode, task: ActivityTask): void;
  /** @param answer null if the attempt has failed */
  afterTask(node: RaftNode, task: ActivityTask, answer: unknown): void;
  beforeStop(node: RaftNode): void;
  /** A pause, a throttle, the end of one, or a keep-alive reaches the machine. */
  beforeControl?(node: RaftNode, task: ActivityTask): void;
  /** The agent is about to take the replica from its workflow. */
  beforeRescue?(node: RaftNode): void;
  /** The agent has tried to bring the node back. */
  afterRescue?(node: RaftNode, isOpen: boolean): void;
}

/** The agents check less often than real ones, because a pause may last for days. */
const lookEveryMs = 30_000;

const hook = { exec: ['hook'] };
const hooks = { stop: hook, repoint: hook, replace: hook, start: hook, probe: hook };

export class Agents {
  /** Until when something is broken: `agent <host>`, `disk <replica>`, `<hook> <replica>`. */
  readonly brokenUntilMs = new Map<string, number>();
  /** How long the next hook takes; null for a random, short time. */
  hookMs: number | null = null;
  /** If false, each step has an activity of its own. */
  sharesActivities = true;
  /** Decides whether this keep-alive is lost on its way to the agent. */
  losesKeepAlive: (node: RaftNode, request: KeepAliveRequest) => boolean = () => false;
  readonly #server: Server;
  readonly #world: World;
  readonly #groups: ReadonlyMap<string, RaftGroup>;
  readonly #observer: AgentObserver;
  readonly #contexts = new Map<string, AgentContext>();
  readonly #lastHooks = new Map<string, Promise<unknown>>();
  readonly #watches = new Map<string, RescueWatch>();
  readonly #watched = new Set<RaftNode>();
  /** The nodes for which a hook has failed since their last start. */
  readonly #withFailedHook = new Set<RaftNode>();

  constructor(server: Server, groups: ReadonlyMap<string, RaftGroup>, observer: AgentObserver) {
    this.#server = server;
    this.#world = server.world;
    this.#groups = groups;
    this.#observer = observer;
  }

  /** Starts the machines that do not run yet. */
  async start(): Promise<void> {
    const { pollers } = this.#server.activities;
    const nodes = [...this.#groups.values()]
      .flatMap((group) => group.nodes)
      .filter(({ host }) => !pollers.has(hostTaskQueue(host)));
    for (const node of nodes) await createReplica(node);
    for (const host of new Set(nodes.map((node) => node.host))) this.#startAgent(host);
  }

  /**
   * Wipes the node's machine, and gives it a new agent.
   * @param reboots the new agent runs on another computer, as far as a workflow can tell
   */
  async rebuild(node: RaftNode, reboots: boolean): Promise<void> {
    await createReplica(node);
    this.#startAgent(node.host, reboots ? 'second boot' : 'first boot');
  }

  /** Puts the node's machine back to before its first migration. Its agent keeps its id. */
  async revert(node: RaftNode): Promise<void> {
    await createReplica(node);
    this.#startAgent(node.host, 'first boot', this.#contexts.get(node.host)?.agentId);
  }

  async recordOf({ cluster, member, host }: RaftNode): Promise<BindingRecord | null> {
    const context = this.#contexts.get(host);
    return context ? recordStore(context, { replica: { cluster, member } }).read() : null;
  }

  storeOf({ cluster, member, host }: RaftNode): RecordStore {
    const context = this.#contexts.get(host);
    if (context === undefined) throw new Error(`${host} has no agent`);
    return recordStore(context, { replica: { cluster, member } });
  }

  nodeOf({ cluster, member }: ReplicaName): RaftNode {
    const node = this.#groups.get(cluster)?.nodes.find((one) => one.member === member);
    if (node === undefined) throw new Error(`there is no node ${cluster}/${member}`);
    return node;
  }

  /** Whether a fault keeps the node's agent from bringing it back. */
  isHindered(node: RaftNode): boolean {
    return this.#withFailedHook.has(node) || this.#isOutOfOrder(node.host);
  }

  #isOutOfOrder(host: string): boolean {
    const hasBadDisk = (one: RaftNode): boolean =>
      one.host === host && this.#isBroken(`disk ${one.name}`);
    return this.#isBroken(`agent ${host}`) || [...this.#watched].some(hasBadDisk);
  }

  /** Lets the agent look for silent workflows, but only while this node is in transition. */
  async #watch(node: RaftNode): Promise<void> {
    if (this.#watched.has(node)) return;
    this.#watched.add(node);
    for (;;) {
      await this.#world.sleep(lookEveryMs);
      if (!isInTransition((await this.recordOf(node))?.migration?.phase ?? null)) break;
      if (!this.#isOutOfOrder(node.host))
        await this.#watches.get(node.host)?.look(this.#world.elapsedMs);
    }
    this.#watched.delete(node);
  }

  async #logged(line: string): Promise<void> {
    const rescued = this.#world.nodes.get(
      /^(\S+) is in .* without an operator/.exec(line)?.[1] ?? '',
    );
    if (rescued !== undefined) this.#observer.beforeRescue?.(rescued);
    const [, name = ''] = /^(\S+) (?:is running again|could not be brought back)/.exec(line) ?? [];
    const node = this.#world.nodes.get(name);
    if (node === undefined) return;
    this.#world.note('agent', line);
    this.#observer.afterRescue?.(node, (await this.recordOf(node))?.migration != null);
  }

  #startAgent(host: string, computer = 'first boot', agentId = this.#server.newId()): void {
    const context: AgentContext = {
      config: agentConfigSchema.parse({ host, stateDir: '/state', roots: ['/data'], hooks }),
      agentId,
      runsOn: { computer, process: host },
      files: new CrashFileLayer(),
      families,
      findHolders: async () => [],
      now: () => new Date(this.#world.nowMs),
      memberAdapter: (name) => this.#groups.get(name.cluster)?.adapter(this.nodeOf(name)) ?? null,
      log: (line) => void this.#logged(line),
    };
    this.#contexts.set(host, context);
    this.#watches.set(host, new RescueWatch(context));
    shells.set(context.files, (run) => this.#queueHook(run));
    const steps: Activities = { ...allowingMemory(createHostActivities(context)) };
    const controls: Activities = { ...createControlActivities(context) };
    const { pollers } = this.#server.activities;
    const isDown = () => this.#isBroken(`agent ${host}`);
    pollers.set(hostTaskQueue(host), (task) => (isDown() ? null : this.#work(steps, task)));
    pollers.set(hostControlTaskQueue(host), (task) =>
      isDown() ? null : this.#ask(controls, task),
    );
  }

  #ask(activities: Activities, task: ActivityTask): Promise<unknown> {
    if (task.name === 'setControl' || task.name === 'keepAlive') {
      const { replica } = task.request as { replica: ReplicaName };
      const node = this.nodeOf(replica);
      if (
        task.name === 'keepAlive' &&
        this.losesKeepAlive(node, task.request as KeepAliveRequest)
      ) {
        this.#world.note('fault', `a keep-alive of ${node.name} is lost`);
        task.loseContact();
        return Promise.resolve();
      }
      this.#observer.beforeControl?.(node, task);
    }
    return runTask(activities, task);
  }

  async #work(activities: Activities, task: ActivityTask): Promise<unknown> {
    const request = task.request as { replica: ReplicaName; input?: { replica: ReplicaName } };
    const node = this.nodeOf(request.input?.replica ?? request.replica);
    let answer: unknown = null;
    this.#observer.beforeTask(node, task);
    if (task.name !== 'checkSoak') void this.#watch(node);
    try {
      if (this.#isBroken(`disk ${node.name}`)) {
        throw ApplicationFailure.nonRetryable('the disk fails', 'io.failed');
      }
      answer = await runTask(activities, task, this.sharesActivities);
      return answer;
    } finally {
      this.#observer.afterTask(node, task, answer);
    }
  }

  /** A replica's hook waits for the one before it (OPS-7). */
  #queueHook(run: HookRun): Promise<string | null> {
    const ended = Promise.resolve(this.#lastHooks.get(run.replica)).then(() => this.#runHook(run));
    this.#lastHooks.set(run.replica, ended);
    return ended;
  }

  async #runHook({ hook: name, replica }: HookRun): Promise<string | null> {
    const world = this.#world;
    const [cluster = '', member = ''] = replica.split('/');
    const node = this.nodeOf({ cluster, member });
    await world.sleep(this.hookMs ?? world.between(1, world.oneIn(3) ? 4_000 : 100));
    if (this.#isBroken(`${name} ${replica}`)) {
      this.#withFailedHook.add(node);
      return 'exit code 1';
    }
    if (name === 'start') this.#withFailedHook.delete(node);
    if (name === 'stop' && !node.isStopped) this.#observer.beforeStop(node);
    if (name === 'stop' && !node.isStopped) node.stoppedMs = world.nowMs;
    if (name === 'stop') node.isStopped = true;
    if (name === 'start' && node.isStopped) {
      node.isStopped = false;
      node.lagsUntilMs = world.nowMs + world.pick([0, 0, 3_000, 20_000]);
    }
    return name === 'probe' && node.isStopped ? 'the node does not answer' : null;
  }

  #isBroken(what: string): boolean {
    return this.#world.nowMs < (this.brokenUntilMs.get(what) ?? 0);
  }
}

export function runTask(
  activities: Activities,
  task: ActivityTask,
  isShared = true,
): Promise<unknown> {
  const activity = activities[task.name];
  if (activity === undefined) throw new Error(`there is no activity ${task.name}`);
  return task.run(isShared ? activity : singleStep(activity));
}

/** The `memory` family keeps its instances for the whole process, so the last run's are removed. */
async function createReplica(node: RaftNode): Promise<void> {
  const { cluster, member } = node;
  const context = { files: new CrashFileLayer() };
  const source = families.expand(`memory://${cluster}-${member}`);
  await memoryFamily.withdraw?.(source, context);
  await memoryFamily.withdraw?.(families.expand(`memory://new-${cluster}-${member}`), context);
  const instance = await families.open(source, 'create', context);
  const entry = { index: 1n, term: 5n, type: EntryType.DATA, payload: Buffer.from(cluster) };
  await instance.apply({
    entries: { after: 0n, batches: [batchOf([entry])] },
    meta: { term: 5n, votedFor: Buffer.from(member) },
  });
  await instance.close();
}
