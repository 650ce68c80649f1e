/**
 * Virtual time and chance. Everything in a simulation happens in events of one queue. An event runs
 * until no promise is left to resolve, and only then does the next one begin. Nothing waits for the
 * operating system, so one seed gives one order of events.
 */
import { setImmediate as turn } from 'node:timers/promises';

import { seededRandom, type SeededRandom } from '../../storage/testing/seeded-random.ts';
import type { RaftNode } from './rollout/raft-group.ts';

export interface Timer {
  cancel(): void;
}

interface QueuedEvent {
  readonly atMs: number;
  work: (() => unknown) | null;
}

/** A check has failed. A run is shrunk as long as it fails the same check. */
export interface Violation {
  readonly check: string;
  readonly text: string;
}

/** A Monday, 00:00 UTC. */
const firstMs = Date.UTC(2001, 0, 1);

export class World {
  /** The simulation that runs: the replaced modules have no other way to find it. */
  static current: World = new World(0);

  readonly random: SeededRandom;
  readonly trace: string[] = [];
  /** The phases, waits and faults that this run has reached. */
  readonly reached = new Set<string>();
  /** The nodes of its Raft groups, by name. */
  readonly nodes = new Map<string, RaftNode>();
  nowMs = firstMs;
  violation: Violation | null = null;
  /** The next event is the last element. */
  readonly #queue: QueuedEvent[] = [];

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  get elapsedMs(): number {
    return this.nowMs - firstMs;
  }

  /** Events of the same time run in the order of their scheduling. */
  after(delayMs: number, work: () => unknown): Timer {
    const event: QueuedEvent = { atMs: this.nowMs + Math.max(0, delayMs), work };
    const index = this.#queue.findLastIndex(({ atMs }) => atMs > event.atMs) + 1;
    this.#queue.splice(index, 0, event);
    return { cancel: () => void (event.work = null) };
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, resolve));
  }

  /** A whole number of `least..most`. */
  between(least: number, most: number): number {
    return least + this.random.below(most - least + 1);
  }

  /** True in one of `n` calls. */
  oneIn(n: number): boolean {
    return this.random.below(n) === 0;
  }

  pick<Item>(items: readonly Item[]): Item {
    const item = items[this.random.below(items.length)];
    if (item === undefined) throw new Error('there is nothing to pick');
    return item;
  }

  note(who: string, what: string): void {
    const seconds = (this.elapsedMs / 1000).toFixed(1);
    this.trace.push(`${seconds.padStart(8)}  ${who.padEnd(9)}${what}`);
  }

  /** Ends the run after the present event. */
  violate(check: string, text: string): void {
    if (this.violation === null) this.note('FAILED', `${check}: ${text}`);
    this.violation ??= { check, text };
  }

  /** Runs events until `isOver`, a check fails, or none is left. */
  async run(isOver: () => boolean, afterEvent?: () => void): Promise<void> {
    while (this.violation === null && !isOver()) {
      const event = this.#queue.pop();
      if (event === undefined) return;
      if (event.work === null) continue;
      this.nowMs = event.atMs;
      const result = event.work();
      await turn();
      // A workflow's activation takes several turns. Other work may wait for later events.
      if (result instanceof Activation) await result.done;
      afterEvent?.();
    }
  }
}

/** Returned by an event that must end before the next one begins. */
export class Activation {
  readonly done: Promise<void>;

  constructor(work: (settle: () => Promise<void>) => Promise<void>) {
    this.done = work(turn);
  }
}
