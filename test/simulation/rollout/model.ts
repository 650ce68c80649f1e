/**
 * The invariants of a rollout. The model uses what happens on the machines and what the operator
 * has requested, never the state of a workflow.
 */
import type { OwnActivityRequest, StepAnswer } from '../../../activities/contract.ts';
import type { RolloutPolicy } from '../../../schemas/rollout-policy.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import type { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import { Downtimes } from './downtimes.ts';
import { PromisedHolds } from './promised-holds.ts';
import type { RaftGroup, RaftNode } from './raft-group.ts';
import { StoredHolds } from './stored-holds.ts';

const forwardSteps = new Set(
  'stop fence look copy publish validate swap repoint admit replace start probe'.split(' '),
);

/** A failure reaches the fleet within this time, even with slow messages. */
const reportedMs = 90_000;

/** Temporal repeats a failed attempt within this time, before the workflow hears of it. */
const nextAttemptMs = 3_000;

/** A permission to stop a member lasts a minute, and travels for some seconds. */
const permissionMs = 90_000;

export function isForward(step: string): boolean {
  return forwardSteps.has(step) || step === 'stop-again' || step === 'digest-again';
}

export function isRollback(step: string): boolean {
  return /^rollback-|-back$|^discard$|^unfence$/.test(step);
}

/** What the model knows of one member. */
interface Seen {
  /** Null between migrations, and after a failure. */
  moves: 'forward' | 'back' | null;
  task: ActivityTask | null;
  /** When the member's last step failed, if no step has begun since. */
  failedMs: number | null;
  /** When its workflow was last terminated. */
  lostMs?: number;
  /** When its workflow was handed over. The failure of an earlier attempt reaches no workflow. */
  handedMs?: number;
  /** Its agent has brought it back, and refuses the steps of its workflow until the next `own`. */
  isRescued?: boolean;
  /** Who decided its last rollback. */
  backBy: string | null;
  /** The member served on its target when an operator's rollback reached it. */
  isCalledBack: boolean;
  /** An operator has cancelled its rollback, and has requested nothing since. */
  isKept: boolean;
  /** Its record names a migration that has not ended. */
  isOpen: boolean;
}

/** Whether the task is a late attempt of a terminated run whose successor has taken a step. */
function isOvertaken({ scheduledMs }: ActivityTask, { task }: Seen): boolean {
  return scheduledMs < (task?.scheduledMs ?? 0);
}

export class Model {
  readonly holds: StoredHolds;
  readonly promises: PromisedHolds;
  readonly downtimes: Downtimes;
  /** Whether the store answers, so that a new workflow can read the stored run. */
  isStoreUp = (): boolean => true;
  readonly #server: Server;
  readonly #world: World;
  readonly #policy: RolloutPolicy;
  readonly #groups: ReadonlyMap<string, RaftGroup>;
  readonly #seen = new Map<RaftNode, Seen>();
  /** Clusters that an operator has steered directly. The fleet's limits do not bind them. */
  readonly #steered = new Set<string>();
  /** Clusters whose members an operator has steered directly, bypassing the rollout's checks. */
  readonly #bypassed = new Set<string>();
  readonly #leftOut = new Set<string>();
  readonly #begun = new Set<string>();
  readonly #begunAgain = new Set<string>();
  /** Clusters that have stopped no member since their workflows were replaced. */
  readonly #restarted = new Set<string>();
  /** Clusters that have stopped no member since a failed one that was down was retried. */
  readonly #broughtBack = new Set<string>();
  /** When the workflow of a cluster was terminated, until it is started again. */
  readonly #lostMs = new Map<string, number>();
  /** When a lost cluster got a new workflow, which must find a failure before it reports that. */
  readonly #foundMs = new Map<string, number>();
  /** The emergency stop in force. `arrivedMs` is set once all of its messages have arrived. */
  #stop: { arrivedMs: number } | null = null;
  /** Whether an event has occurred that allows a failed step to be retried. */
  #mayRetry = false;
  /** After a failure or a rollback request, a rollout may stop and wait for its operator. */
  #mayStop = false;
  #mayFinalize = false;
  readonly #finalized = new Set<RaftNode>();
  readonly #orderedBack = new Set<RaftNode>();

  constructor(server: Server, policy: RolloutPolicy, groups: ReadonlyMap<string, RaftGroup>) {
    this.holds = new StoredHolds(server, () => this.isStoreUp());
    this.promises = new PromisedHolds(server.world);
    this.downtimes = new Downtimes(server.world, policy);
    this.#server = server;
    this.#world = server.world;
    this.#policy = policy;
    this.#groups = groups;
  }

  /** Before the request is sent. A resume lifts the holds of the named run, and no others. */
  requested(workflowId: string, action: string): void {
    this.promises.requested(workflowId, action);
    const [kind, cluster = ''] = workflowId.split('/');
    this.holds.requested(workflowId, action);
    this.downtimes.requested(workflowId, action);
    if (action === 'complete') this.#mayFinalize = true;
    if (kind === 'replica') this.#bypassed.add(cluster);
    if (kind !== 'cluster' || action !== 'rollback') this.#mayRetry = true;
    if (['approve', 'throttle', 'pause', 'stop'].includes(action)) return;
    if (action !== 'resume' && action !== 'complete') this.#mayStop = true;
    if (kind !== 'fleet') this.#steered.add(cluster);
    else if (action === 'resume') this.#stop = null;
    for (const seen of this.#seen.values()) seen.isKept = false;
  }

  /** Before a resume that lifts nothing is sent. */
  retried(workflowId: string): void {
    const [kind, cluster = ''] = workflowId.split('/');
    this.#mayRetry = true;
    if (kind !== 'fleet') this.#steered.add(cluster);
    for (const seen of this.#seen.values()) seen.isKept = false;
  }

  /** A step that waits for an agent is requested again. */
  agentIsDown(): void {
    this.#mayRetry = true;
  }

  /** While the worker is down, agents rescue their nodes, and permissions expire. */
  workerIsDown(): void {
    this.promises.workerIsDown();
    for (const { name } of this.#world.nodes.values())
      this.downtimes.startedOrLost(`replica/${name}`, false);
    this.#mayRetry = true;
    this.#mayStop = true;
  }

  /** The node's agent has taken over from a silent workflow. */
  rescued(node: RaftNode, isOpen: boolean): void {
    this.promises.rescued(node);
    Object.assign(this.#seenOf(node), { moves: null, isOpen });
    if (!node.isStopped) Object.assign(this.#seenOf(node), { failedMs: null, isRescued: true });
  }

  /** A hook or a disk begins to fail. */
  broken(): void {
    this.#mayStop = true;
  }

  /** A cluster's status says that a member has failed. */
  stands(reason: string): void {
    if (!this.#mayStop) this.#world.violate('a rollout stops without a cause', reason);
  }

  /** Notes that the member's rollout has sent it an order to roll back. */
  orderedBack(node: RaftNode): void {
    this.#orderedBack.add(node);
  }

  isBypassed(cluster: string): boolean {
    return this.#bypassed.has(cluster);
  }

  leftOut(cluster: string): void {
    this.#steered.add(cluster);
    this.#leftOut.add(cluster);
  }

  ended(outcome: string): void {
    const nodes = [...this.#groups.values()].flatMap((group) => group.nodes);
    const wrong = nodes
      .filter(({ cluster }) => !this.#leftOut.has(cluster))
      .find((node) => this.#finalized.has(node) !== (outcome === 'finalized'));
    if (wrong !== undefined && outcome !== 'partly') {
      this.#world.violate('the outcome is wrong', `${outcome} does not hold for ${wrong.name}`);
    }
    if (outcome === 'partly' && !this.#mayStop && this.#policy.deadlineSeconds === null) {
      this.#world.violate('the outcome is wrong', 'partly, although nothing has failed');
    }
    const [open] =
      [...this.#seen].find(([n, seen]) => seen.isOpen && !this.#leftOut.has(n.cluster)) ?? [];
    if (open === undefined) return;
    this.#world.violate(
      'a migration is left open',
      `${open.name}, in a rollout that is ${outcome}`,
    );
  }

  /** Unlike a termination, a handover excuses no retry and no forgotten stop (OPS-24). */
  handedOver(workflowId: string): void {
    this.downtimes.startedOrLost(workflowId, false);
    const { nowMs } = this.#world;
    for (const [node, seen] of this.#seen) {
      if (workflowId !== `replica/${node.name}`) continue;
      seen.lostMs = seen.handedMs = nowMs;
      if (nowMs < (seen.failedMs ?? 0) + nextAttemptMs) seen.failedMs = null;
    }
  }

  /** The next run of a rollout knows only what the store has. */
  terminated(workflowId: string): void {
    this.downtimes.startedOrLost(workflowId, false);
    if (workflowId.startsWith('cluster/')) this.#lostMs.set(workflowId, this.#world.nowMs);
    // The next run treats a member that rolls back at the end of a window as failed.
    this.#mayStop ||= this.#policy.windows.length > 0 || this.#policy.deadlineSeconds !== null;
    this.#mayRetry = true;
    this.holds.terminated(workflowId);
    const isKept = this.holds.isStored(workflowId) && this.#stop?.arrivedMs !== Infinity;
    if (workflowId.startsWith('fleet/') && !isKept) this.#stop = null;
    for (const [node, seen] of this.#seen) {
      seen.isKept = false;
      if (workflowId === `cluster/${node.cluster}`) this.#orderedBack.delete(node);
      if (workflowId === `replica/${node.name}`) seen.lostMs = this.#world.nowMs;
    }
  }

  /** The fleet has accepted an emergency stop. @param isQuiet no order is about to be repeated */
  async stopped(isQuiet: () => boolean): Promise<void> {
    const stop = (this.#stop ??= { arrivedMs: Infinity });
    for (let quietSeconds = 0; quietSeconds < 12 && this.#stop === stop;) {
      await this.#world.sleep(1_000);
      const { inFlight, hasWorker } = this.#server;
      quietSeconds = inFlight === 0 && hasWorker && isQuiet() ? quietSeconds + 1 : 0;
    }
    stop.arrivedMs = Math.min(stop.arrivedMs, this.#world.nowMs);
  }

  /** A fleet that is started again continues its rollback, and so requests it again (OPS-16). */
  fleetBegins(): void {
    for (const seen of this.#seen.values()) seen.isKept = false;
  }

  /** The fleet starts the workflow of a cluster. */
  clusterBegins(cluster: string): void {
    const world = this.#world;
    if (this.#isLostAgain(cluster)) this.#broughtBack.add(cluster);
    if (this.#lostMs.delete(`cluster/${cluster}`)) this.#foundMs.set(cluster, world.nowMs);
    if (this.#begun.has(cluster)) this.#begunAgain.add(cluster);
    if (this.#begun.has(cluster)) return void this.#restarted.add(cluster);
    this.#begun.add(cluster);
    if (world.nowMs > (this.#stop?.arrivedMs ?? Infinity)) {
      world.violate('something begins after an emergency stop', cluster);
    }
    // A cluster or a member that was terminated too early has not reported its failure.
    const failed = this.#clustersWhere(({ failedMs, lostMs = -Infinity }, name) => {
      if (failedMs === null) return false;
      const clusterMs = this.#lostMs.get(`cluster/${name}`) ?? world.nowMs;
      const dueMs = Math.max(failedMs, this.#foundMs.get(name) ?? 0) + reportedMs;
      return Math.min(clusterMs, lostMs < failedMs ? Infinity : lostMs) > dueMs;
    });
    if (failed.length > Number(this.#policy.failureBudget)) {
      world.violate('the failure budget is exceeded', `${cluster} begins after ${failed.join()}`);
    }
  }

  beforeTask(node: RaftNode, task: ActivityTask): void {
    const seen = this.#seenOf(node);
    const { name } = task;
    if (name === 'decideRollback') this.#decidesRollback(node, task);
    this.promises.beforeTask(node, task);
    this.#checkPolicy(node, task);
    if ((!isForward(name) && !isRollback(name)) || isOvertaken(task, seen)) return;
    const isOrdered = isForward(name) || seen.backBy?.startsWith('fleet/') === true;
    const moves = isForward(name) ? 'forward' : 'back';
    // A cutover that came too late is approved again.
    const isRetry = task.scheduledMs > (seen.failedMs ?? Infinity) && name !== 'swap';
    if (isRetry && moves === 'forward' && seen.task?.name === name && !this.#mayRetry) {
      this.#world.violate('a failed member goes forward unasked', `${node.name}: ${name}`);
    }
    // A node that fails its probe on the source is still on its way back (AVAIL-3).
    const isOut = node.isStopped || seen.task?.name === 'probe-back';
    if (seen.failedMs !== null && isOut) this.#broughtBack.add(node.cluster);
    Object.assign(seen, { task, failedMs: null, moves: isOrdered ? moves : null });
    const isBypassed = this.#bypassed.has(node.cluster);
    if (name === 'stop' && !isBypassed && !this.#isInWindow(task.scheduledMs)) {
      this.#world.violate('a member is stopped outside the windows', node.name);
    }
    const rollouts = [
      `cluster/${node.cluster}`,
      ...(this.#steered.has(node.cluster) ? [] : ['fleet/prod']),
    ];
    if (
      name === 'stop' &&
      !isBypassed &&
      rollouts.some((id) => this.holds.binds(id, task.scheduledMs))
    )
      this.#world.violate('a node is stopped during a stored pause or stop', node.name);
    if (!isOrdered || this.#steered.has(node.cluster)) return;
    const isStop = (name === 'stop' || name === 'rollback-stop') && !node.isStopped;
    if (isStop) for (const set of [this.#restarted, this.#broughtBack]) set.delete(node.cluster);
    // No limit delays a stopped member's way back, but that member counts against further stops.
    this.#checkLimits(moves, isStop ? new Set() : this.#restarted);
    // A member that is on its way back returns to service.
    if (moves === 'forward') this.#checkStop(node, task);
  }

  /** @param answer null: the attempt has failed */
  afterTask(node: RaftNode, task: ActivityTask, answer: unknown): void {
    const seen = this.#seenOf(node);
    if (answer === null && isOvertaken(task, seen)) return;
    this.downtimes.answered(node, answer === null);
    const { name } = task;
    const { view } = (answer ?? {}) as Partial<StepAnswer>;
    if (view !== undefined) seen.isOpen = view.migrationId !== null && view.phase !== 'ended';
    if (name === 'finalize' && answer !== null) this.#finalized.add(node);
    // An order that is still on its way counts as a later request.
    // A rollback that has failed returns to the target too, but nobody has cancelled it.
    const isCancel = answer !== null && (task.request as { by?: string }).by !== 'quorumshift';
    if (name === 'decideForward') seen.isKept = isCancel && this.#server.inFlight === 0;
    if (name === 'decideForward' || name === 'decideRollback') seen.moves = null;
    // The successor of a terminated run has failed before its first step.
    if (name === 'own' && answer === null) seen.moves = null;
    if (name === 'own') seen.isRescued = false;
    // A failed cluster gives up its slot, while a member in transition is still brought back.
    const isOtherOut = this.#clustersWhere((one) => one !== seen && one.moves !== null).includes(
      node.cluster,
    );
    if (name === 'own' && answer === null && isOtherOut) this.#broughtBack.add(node.cluster);
    if (!isForward(name) && !isRollback(name)) return;
    const isHeard = task.scheduledMs > (seen.handedMs ?? -Infinity);
    if (answer === null && seen.isRescued !== true && isHeard) seen.failedMs = this.#world.nowMs;
    // If the cancelled rollback was the member's own, the policy applies to its next failure.
    const isUndone = this.#policy.onFailure !== 'hold' && !this.#orderedBack.has(node);
    // A step that fails while the node is down always leads back to the source (AVAIL-3).
    const isWhileDown = node.isStopped && !['stop', 'start', 'probe'].includes(name);
    if (answer === null && isForward(name) && (isUndone || isWhileDown)) seen.isKept = false;
    if (answer === null || name.startsWith('probe')) seen.moves = null;
    const isFree = this.#bypassed.has(node.cluster);
    if (name === 'swap' && answer !== null && !isFree && !this.#isInWindow(this.#world.nowMs)) {
      this.#world.violate('a member is cut over outside the windows', node.name);
    }
  }

  /** A hook is about to stop a node that runs. */
  beforeStop(node: RaftNode): void {
    const world = this.#world;
    void this.downtimes.watch(node);
    const group = this.#groups.get(node.cluster);
    const others = group?.nodes.filter((other) => other !== node) ?? [];
    const stopped = others.find(({ isStopped }) => isStopped);
    if (stopped !== undefined) {
      world.violate('two voters are at risk', `${node.name} is stopped beside ${stopped.name}`);
    }
    const { task, isCalledBack } = this.#seenOf(node);
    const isChecked = task?.name === 'stop' || (task?.name === 'rollback-stop' && isCalledBack);
    if (task === null || !isChecked || this.#bypassed.has(node.cluster)) return;
    const lagging = others.find(({ lagsUntilMs }) => world.nowMs < lagsUntilMs);
    if (lagging !== undefined) {
      world.violate('a voter is stopped while another lags', `${node.name}, ${lagging.name}`);
    }
    if (
      task.name === 'stop' &&
      group?.leader === node &&
      group.electedMs < task.scheduledMs - permissionMs
    ) {
      world.violate('the leader is stopped', node.name);
    }
  }

  #decidesRollback(node: RaftNode, task: ActivityTask): void {
    const seen = this.#seenOf(node);
    const { by, reason } = task.request as { by: string; reason: string };
    seen.backBy = by;
    const hasServed = seen.task?.name === 'probe' && seen.failedMs === null;
    seen.isCalledBack = hasServed && reason === 'simulated';
    if (seen.isKept && !reason.includes('probe failed')) {
      this.#world.violate('a cancelled rollback is ordered again', `${node.name}: ${reason}`);
    }
    if (by.startsWith('fleet/') && !node.isStopped) this.#checkStop(node, task);
  }

  /** Checks that the machines get the policy of the rollout's first start, whoever restarts it. */
  #checkPolicy(node: RaftNode, { name, request }: ActivityTask): void {
    const { soakSeconds, finalize } = this.#policy;
    const isChanged =
      name === 'own'
        ? (request as OwnActivityRequest).input.policy.soakSeconds !== soakSeconds
        : name === 'finalize' && finalize === 'manual' && !this.#mayFinalize;
    if (isChanged) this.#world.violate('the policy has changed', `${node.name}: ${name}`);
  }

  #checkStop(node: RaftNode, { name, scheduledMs }: ActivityTask): void {
    if (scheduledMs <= (this.#stop?.arrivedMs ?? Infinity)) return;
    if (this.#steered.has(node.cluster)) return;
    this.#world.violate('something begins after an emergency stop', `${node.name}: ${name}`);
  }

  #checkLimits(direction: Seen['moves'], exempt: ReadonlySet<string>): void {
    const { clusters, perMachine } = this.#policy.concurrency;
    const moving = this.#clustersWhere(({ moves }) => moves === direction).filter(
      (name) => !exempt.has(name) && !this.#broughtBack.has(name) && !this.#isLostAgain(name),
    );
    const hosts = moving.flatMap((name) => this.#groups.get(name)?.nodes.map(({ host }) => host));
    const isCrowded = hosts.some((host) => hosts.filter((one) => one === host).length > perMachine);
    if (moving.length > clusters || isCrowded) {
      this.#world.violate('a concurrency limit is exceeded', `${moving.join()} move ${direction}`);
    }
  }

  /** A cluster that is lost for the second time has failed, and has no slot. */
  #isLostAgain(cluster: string): boolean {
    return this.#begunAgain.has(cluster) && this.#lostMs.has(`cluster/${cluster}`);
  }

  #clustersWhere(holds: (seen: Seen, cluster: string) => boolean): string[] {
    const clusters = [...this.#seen]
      .filter(([n, seen]) => holds(seen, n.cluster))
      .map(([n]) => n.cluster);
    return [...new Set(clusters)].filter((cluster) => !this.#steered.has(cluster));
  }

  #isInWindow(atMs: number): boolean {
    const { windows } = this.#policy;
    const time = new Date(atMs).toISOString().slice(11, 16);
    return windows.length === 0 || windows.some(({ from, to }) => from <= time && time < to);
  }

  #seenOf(node: RaftNode): Seen {
    const fresh = { moves: null, task: null, failedMs: null, backBy: null, isKept: false };
    const seen = this.#seen.get(node) ?? { ...fresh, isOpen: false, isCalledBack: false };
    this.#seen.set(node, seen);
    return seen;
  }
}
