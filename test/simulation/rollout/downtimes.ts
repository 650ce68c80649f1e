/**
 * No node that a rollout has stopped stays down, except for the reasons in AVAIL-6, and none is
 * rescued against them or beside its workflow. They are judged by the faults, the operator's
 * requests and what has reached the machine.
 */
import { isPhase } from '../../../core/phases.ts';
import type { RolloutPolicy } from '../../../schemas/rollout-policy.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import type { World } from '../world.ts';
import type { RaftNode } from './raft-group.ts';

/** Five minutes, and the time that slow messages and the steps before and after them take. */
const limitMs = 7 * 60_000;

const lookEveryMs = 10_000;

export class Downtimes {
  /** Whether the node's agent or disk is out of order, or one of its hooks has failed. */
  isBroken: (node: RaftNode) => boolean = () => false;
  isAgentDown: (node: RaftNode) => boolean = () => false;
  /** The end of the control worker's last outage, from which a member waits for its rollout. */
  workerBackMs = 0;
  readonly #world: World;
  readonly #holdsForWindow: boolean;
  readonly #paused = new Set<RaftNode>();
  /** A pause has arrived with a keep-alive, which may overtake the pause's own call. */
  readonly #toldToHoldMs = new Map<RaftNode, number>();
  /** The workflow that took the replica last has not been terminated, lost or rescued since. */
  readonly #owned = new Set<RaftNode>();
  /** Its agent has been down since it was stopped. */
  readonly #wasCutOff = new Set<RaftNode>();
  #pauseRequestedMs = -Infinity;
  /** The last request to the machine has failed. */
  readonly #failed = new Set<RaftNode>();
  /** By workflow id, until it is started again. */
  readonly #abandoned = new Set<string>();
  /** Abandoned and started again. That run takes the replica only once a worker runs. */
  readonly #restarted = new Set<RaftNode>();
  readonly #excusedMs = new Map<RaftNode, number>();

  constructor(world: World, { atWindowEnd, windows }: RolloutPolicy) {
    this.#world = world;
    this.#holdsForWindow = atWindowEnd === 'hold' && windows.length > 0;
  }

  requested(workflowId: string, action: string): void {
    if (action === 'abandon') this.#abandoned.add(workflowId);
    const isFleetRollback = action === 'rollback' && workflowId.startsWith('fleet/');
    if (action === 'pause' || action === 'stop' || isFleetRollback)
      this.#pauseRequestedMs = this.#world.nowMs;
  }

  /** The five minutes count from the last sign of the member's workflow. */
  startedOrLost(workflowId: string, isStart: boolean): void {
    const wasAbandoned = isStart && this.#abandoned.delete(workflowId);
    const node = this.#world.nodes.get(workflowId.replace('replica/', ''));
    if (node === undefined) return;
    if (wasAbandoned) this.#restarted.add(node);
    this.#excusedMs.set(node, this.#world.nowMs);
    this.#owned.delete(node);
  }

  owned(node: RaftNode): void {
    this.#owned.add(node);
    this.#restarted.delete(node);
  }

  /** A step that was requested after a hold shows that the hold has ended. */
  began(node: RaftNode, { name, scheduledMs }: ActivityTask): void {
    const isLater = scheduledMs > (this.#toldToHoldMs.get(node) ?? Infinity);
    if (isLater && (isPhase(name) || /^own|^decide/.test(name))) this.#toldToHoldMs.delete(node);
  }

  /** @param closing of the member's workflow; null while it runs */
  rescueBegins(node: RaftNode, closing: { readonly as: string } | null | undefined): void {
    const world = this.#world;
    // It completes with a stopped node only after an abandon.
    const isSteered = this.#owned.delete(node) && (closing === null || closing?.as === 'completed');
    const wasReachable = node.isStopped && !this.#wasCutOff.has(node);
    if (this.#paused.has(node)) world.violate('a paused node is rescued', node.name);
    else if (isSteered && wasReachable) world.violate('a node is rescued needlessly', node.name);
  }

  controlled(node: RaftNode, { name, request }: ActivityTask): void {
    const { paused = false, holds = false } = request as { paused?: boolean; holds?: boolean };
    const isAsked = this.#paused.has(node) || this.#world.nowMs < this.#pauseRequestedMs + 60_000;
    if (paused) this.#paused.add(node);
    else if (holds && isAsked) this.#toldToHoldMs.set(node, this.#world.nowMs);
    else (name === 'keepAlive' ? this.#toldToHoldMs : this.#paused).delete(node);
  }

  answered(node: RaftNode, hasFailed: boolean): void {
    if (hasFailed) this.#failed.add(node);
    else this.#failed.delete(node);
  }

  /** Follows a node from just before its stop. */
  async watch(node: RaftNode): Promise<void> {
    const world = this.#world;
    const stoppedMs = world.nowMs;
    this.#excusedMs.set(node, stoppedMs);
    this.#wasCutOff.delete(node);
    for (;;) {
      await world.sleep(lookEveryMs);
      if (!node.isStopped || node.stoppedMs !== stoppedMs) return;
      if (this.isAgentDown(node)) this.#wasCutOff.add(node);
      if (this.#isExcused(node)) this.#excusedMs.set(node, world.nowMs);
      const backMs = this.workerBackMs <= world.nowMs ? this.workerBackMs : 0;
      if (world.nowMs > Math.max(this.#excusedMs.get(node) ?? 0, backMs) + limitMs)
        world.violate('a node stays down without a reason', node.name);
    }
  }

  #isExcused(node: RaftNode): boolean {
    const runs = [`replica/${node.name}`, `cluster/${node.cluster}`];
    return (
      this.#holdsForWindow ||
      this.#paused.has(node) ||
      this.#toldToHoldMs.has(node) ||
      this.#failed.has(node) ||
      runs.some((workflowId) => this.#abandoned.has(workflowId)) ||
      (this.#restarted.has(node) && this.#world.nowMs < this.workerBackMs) ||
      this.isBroken(node)
    );
  }
}
