/**
 * How a rollout handles the workflows that it starts, members' migrations and clusters alike. They
 * outlive it. Each is started, or found running; it gets its orders one after another, each only
 * when the previous order has arrived; and it reports its whole state. A child that cannot be
 * reached is gone. It is started again, and continues from what its machines have recorded.
 */
import { WorkflowExecutionAlreadyStartedError } from '@temporalio/common';
import { condition, type ChildWorkflowHandle, type Workflow } from '@temporalio/workflow';

import type { Outbox } from './outbox.ts';

/**
 * An order before it is signed. The conditional type applies Omit to each kind of order, because
 * Omit on the union would merge the kinds.
 */
export type Unsigned<Order, Signature extends keyof Order> = Order extends unknown
  ? Omit<Order, Signature>
  : never;

/** The part of a parent's state that concerns its children. */
export interface Ordering<Order> {
  /** To be sent, oldest first. */
  orders: readonly { readonly to: string; readonly order: Order }[];
}

export function queueOrder<Order>(state: Ordering<Order>, to: string, order: Order): void {
  state.orders = [...state.orders, { to, order }];
}

export abstract class Children<Order, State extends Ordering<Order>> {
  protected readonly state: State;
  protected readonly outbox: Outbox;

  constructor(state: State, outbox: Outbox) {
    this.state = state;
    this.outbox = outbox;
    void this.#deliver();
  }

  /** Every order has arrived. */
  get areDelivered(): boolean {
    return this.state.orders.length === 0 && this.outbox.isEmpty;
  }

  /** Sends an order. If no workflow receives it, the child is lost. */
  protected abstract send(to: string, order: Order): Promise<void>;

  /**
   * Starts a child before it gets any order; null when a workflow runs under its id.
   * @param found called if the workflow already runs, also before any order is sent
   */
  protected startOrFind<Started extends Workflow>(
    workflowId: string,
    start: () => Promise<ChildWorkflowHandle<Started>>,
    found: () => void = () => {},
  ): Promise<ChildWorkflowHandle<Started> | null> {
    return this.outbox.inTurn(workflowId, async () => {
      try {
        return await start();
      } catch (error) {
        if (!(error instanceof WorkflowExecutionAlreadyStartedError)) throw error;
        found();
        return null;
      }
    });
  }

  async #deliver(): Promise<never> {
    const { state } = this;
    for (;;) {
      await condition(() => state.orders.length > 0);
      const { orders } = state;
      state.orders = [];
      for (const { to, order } of orders) void this.send(to, order);
    }
  }
}
