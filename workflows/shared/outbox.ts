/**
 * Signals to other workflows. Two signals from one workflow can overtake each other, so each target
 * gets its next signal only when the previous one has been delivered. Targets wait for each other
 * only within one batch of a fleet, for seconds (fleet/signal-batches.ts).
 */
import type { SignalDefinition } from '@temporalio/common';
import { condition, getExternalWorkflowHandle } from '@temporalio/workflow';

/** The server allows 2,000 pending signals of one workflow. */
const atOnce = 500;

/** Delivers a signal at once. @returns false when no workflow runs under the id */
export type Deliver = typeof signalTo;

export class Outbox {
  /**
   * Bypasses the queue, so only work inside {@link inTurn} may call it. Otherwise use {@link send}.
   */
  readonly deliver: Deliver;
  /** By workflow id: resolves when everything submitted for it has been delivered. */
  readonly #last = new Map<string, Promise<unknown>>();
  #underWay = 0;

  constructor(deliver: Deliver = signalTo) {
    this.deliver = deliver;
  }

  /** Whether no signal is queued or being delivered. */
  get isEmpty(): boolean {
    return this.#last.size === 0;
  }

  /** Delivers a signal. @returns false when no workflow runs under the id */
  send<Args extends unknown[]>(
    workflowId: string,
    signal: SignalDefinition<Args>,
    ...args: Args
  ): Promise<boolean> {
    return this.inTurn(workflowId, () => this.deliver(workflowId, signal, ...args));
  }

  /**
   * Runs `work`, such as the start of the workflow, after everything submitted earlier for the id.
   */
  async inTurn<Result>(workflowId: string, work: () => Promise<Result>): Promise<Result> {
    const before = this.#last.get(workflowId);
    const result = this.#after(before, work);
    const settled = result.catch(() => {});
    this.#last.set(workflowId, settled);
    try {
      return await result;
    } finally {
      if (this.#last.get(workflowId) === settled) this.#last.delete(workflowId);
    }
  }

  async #after<Result>(before: Promise<unknown> | undefined, work: () => Promise<Result>) {
    await before;
    if (this.#underWay >= atOnce) await condition(() => this.#underWay < atOnce);
    this.#underWay += 1;
    try {
      return await work();
    } finally {
      this.#underWay -= 1;
    }
  }
}

/** The default {@link Deliver}, which signals directly from this workflow. */
export async function signalTo<Args extends unknown[]>(
  workflowId: string,
  signal: SignalDefinition<Args>,
  ...args: Args
): Promise<boolean> {
  try {
    await getExternalWorkflowHandle(workflowId).signal(signal, ...args);
    return true;
  } catch {
    return false;
  }
}
