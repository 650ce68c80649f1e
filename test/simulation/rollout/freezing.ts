/**
 * An operator who freezes and lifts, and what the answer has promised (OPS-21). That no freeze
 * keeps a node down is judged by downtimes.ts, which knows no such excuse.
 */
import { freezeTakesEffectMs, type Freeze } from '../../../core/migration/freezes.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import type { World } from '../world.ts';
import type { ControlPlane } from './control-plane.ts';
import type { RaftNode } from './raft-group.ts';

interface Promised {
  readonly cluster: string | null;
  readonly fromMs: number;
  untilMs: number;
}

/** A stop may be repeated for a node that was found down this long ago. */
const foundDownMs = 2 * freezeTakesEffectMs;

export class Freezing {
  readonly #world: World;
  readonly #control: ControlPlane;
  readonly #promised = new Map<string, Promised>();

  constructor(world: World, control: ControlPlane) {
    this.#world = world;
    this.#control = control;
  }

  /** It needs only the store. @returns its id */
  create(given: Partial<Pick<Freeze, 'cluster' | 'fromMs' | 'untilMs'>> = {}): string {
    const { cluster = null, fromMs = null, untilMs = null } = given;
    const { nowMs: createdMs } = this.#world;
    const id = `f${this.#promised.size + 1}`;
    const author = { id, by: 'ann', reason: 'an incident', labels: null, createdMs };
    this.#control.freezes.set(id, { ...author, cluster, fromMs, untilMs });
    const effectiveMs = Math.max(fromMs ?? 0, createdMs + freezeTakesEffectMs);
    const promised = { cluster, fromMs: effectiveMs, untilMs: untilMs ?? Infinity };
    this.#promised.set(id, promised);
    this.#control.model.freezes.push(promised);
    return id;
  }

  lift(id: string): void {
    const promised = this.#promised.get(id);
    if (promised) promised.untilMs = Math.min(promised.untilMs, this.#world.nowMs);
    this.#control.freezes.delete(id);
  }

  /** Freezes the cluster or everything, now or soon, until a given time or a lift. */
  async atRandom(cluster: string): Promise<void> {
    const world = this.#world;
    await this.#untilStoreIsUp();
    const fromMs = world.pick([null, null, world.nowMs + world.between(1, 200_000)]);
    const forMs = world.pick([30_000, 200_000, 900_000, 900_000]);
    const endMs = (fromMs ?? world.nowMs) + forMs;
    const given = {
      cluster: world.pick([null, cluster]),
      fromMs,
      untilMs: world.pick([null, endMs]),
    };
    const id = this.create(given);
    const start = fromMs === null ? 'now' : `in ${(fromMs - world.nowMs) / 1000} s`;
    world.note(
      'operator',
      `freezes ${given.cluster ?? 'everything'} ${start}, for ${forMs / 1000} s`,
    );
    if (given.untilMs !== null) return;
    await world.sleep(endMs - world.nowMs);
    await this.#untilStoreIsUp();
    world.note('operator', `lifts freeze ${id}`);
    this.lift(id);
  }

  beforeTask(node: RaftNode, { name, scheduledMs }: ActivityTask): void {
    if ((name !== 'stop' && name !== 'swap') || node.isStopped) return;
    if (name === 'stop' && scheduledMs < node.downUntilMs + foundDownMs) return;
    const isAgainst = [...this.#promised.values()].some(
      ({ cluster, fromMs, untilMs }) =>
        (cluster ?? node.cluster) === node.cluster && fromMs < scheduledMs && scheduledMs < untilMs,
    );
    if (isAgainst)
      this.#world.violate('a node is stopped or cut over during a freeze', `${node.name}: ${name}`);
  }

  async #untilStoreIsUp(): Promise<void> {
    while (this.#world.nowMs < this.#control.storeDownUntilMs) await this.#world.sleep(10_000);
  }
}
