/**
 * Checks what the answer to a pause or a stop during an outage has promised (OPS-20). The check
 * uses the permissions that members get, and what happens on the machines.
 */
import { isAbove } from '../../../core/situation/situation.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import type { World } from '../world.ts';
import type { HoldAnswer } from './holding.ts';
import type { RaftNode } from './raft-group.ts';

/** A cluster may act on an answer of the store that is 15 s old, and its order may then queue. */
const answeredMs = 15_000 + 20_000;

/** The longest time that a signal and its answer take. */
const signalMs = 16_000;

export class PromisedHolds {
  readonly #world: World;
  /** By rollout, since when none of its members may get a permission. */
  readonly #keptMs = new Map<string, number>();
  /** By node, since when it is being repaired, because its machine has confirmed the pause. */
  readonly #repairedMs = new Map<RaftNode, number>();
  readonly #permittedMs = new Map<RaftNode, number>();
  readonly #orderedMs = new Map<RaftNode, number>();
  readonly #queuedMs = new Map<RaftNode, number>();
  /** Raised by each request that may lift a hold. */
  lifts = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** @param node the member, if the hold is of a migration */
  answered(workflowId: string, answer: HoldAnswer, node: RaftNode | null): void {
    const world = this.#world;
    world.reached.add(`a hold in an outage: ${answer}`);
    const isKept = answer === 'hold.kept' || answer === 'hold.not-on-machine';
    if (isKept && !workflowId.startsWith('replica/')) this.#keptMs.set(workflowId, world.nowMs);
    if (answer !== 'in effect' || node?.isStopped !== true) return;
    world.reached.add('a server is repaired while it is held');
    world.note('operator', `repairs ${node.name}`);
    this.#repairedMs.set(node, world.nowMs);
  }

  /** A person's rollback passes the hold of a rollout, but not a member's own pause. */
  requested(workflowId: string, action: string): void {
    if (action !== 'resume' && action !== 'rollback') return;
    this.lifts += 1;
    if (action !== 'resume') return;
    this.#keptMs.delete(workflowId);
    for (const node of this.#repairedMs.keys())
      if (workflowId === `replica/${node.name}`) this.#repairedMs.delete(node);
  }

  /** An order in transit keeps the next one in its queue until a worker is back. */
  workerIsDown(): void {
    const { nowMs } = this.#world;
    for (const [node, atMs] of this.#orderedMs)
      if (nowMs < atMs + signalMs) this.#queuedMs.set(node, nowMs);
  }

  ordered(node: RaftNode, order: string): void {
    const { nowMs } = this.#world;
    if (order === 'begin' || order === 'approveCutover')
      this.#permittedMs.set(node, this.#queuedMs.get(node) ?? nowMs);
    this.#queuedMs.delete(node);
    this.#orderedMs.set(node, nowMs);
  }

  beforeTask(node: RaftNode, { name, scheduledMs }: ActivityTask): void {
    const world = this.#world;
    const permittedMs = this.#permittedMs.get(node) ?? 0;
    const isAgainstHold = [...this.#keptMs].some(
      ([held, keptMs]) =>
        isAbove(held, `replica/${node.name}`) && permittedMs > keptMs + answeredMs,
    );
    if ((name === 'stop' || name === 'swap') && isAgainstHold)
      world.violate('a node is stopped or cut over against a kept hold', `${node.name}: ${name}`);
    const isStep = ['swap', 'start', 'start-back'].includes(name);
    if (isStep && scheduledMs > (this.#repairedMs.get(node) ?? Infinity))
      world.violate('a node is started or cut over during its repair', `${node.name}: ${name}`);
  }

  rescued(node: RaftNode): void {
    if (this.#repairedMs.has(node))
      this.#world.violate('a node is rescued during its repair', node.name);
  }
}
