/** Queues the rollout's orders to its members. migrations.ts delivers them. */
import { isByPerson } from '../../core/decisions/decision.ts';
import { queueOrder } from '../shared/children.ts';
import { noteOrdered } from './member/ordered.ts';
import { noteResume } from './member/progress.ts';
import { hasOwnHold, isOpen, type Member } from './members.ts';
import type { RequestedRollback } from './parts/stages.ts';
import type { ClusterState, Order } from './state.ts';

/** Queues an order for the member, behind the earlier orders. */
export function sendOrder(state: ClusterState, member: Member, order: Order): void {
  noteOrdered(member, order.order);
  // The resume retries failures before this time. That includes the failure that was already
  // reported, even if its timestamp is ahead of this clock.
  const keepsFailuresFromMs = Math.max(Date.now(), (member.report?.waiting?.sinceMs ?? 0) + 1);
  const isResume = order.order === 'resume';
  if (isResume && !hasOwnHold(member)) noteResume(member);
  // Every order carries the decisions, so `decide` is not needed if another order is queued.
  if (order.order === 'decide' && state.orders.some(({ to }) => to === member.spec.member)) return;
  queueOrder(state, member.spec.member, isResume ? { ...order, keepsFailuresFromMs } : order);
}

export function sendToAll(
  state: ClusterState,
  isMeant: (member: Member) => boolean,
  order: Order,
): void {
  for (const member of state.members) {
    if (isOpen(member) && isMeant(member)) sendOrder(state, member, order);
  }
}

/**
 * Builds a rollback order. Only a person's rollback may start a node that the rollout's hold keeps
 * down.
 */
export function rollbackOrder({ by, reason, passes }: RequestedRollback): Order {
  return { order: 'rollback', by, reason, ...(passes && isByPerson({ by }) && { passes }) };
}
