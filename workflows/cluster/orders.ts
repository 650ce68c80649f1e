/** Queues the rollout's orders to its members. migrations.ts delivers them. */
import { queueOrder } from '../shared/children.ts';
import { noteOrdered } from './member/ordered.ts';
import { noteResume } from './member/progress.ts';
import { hasOwnHold, isOpen, type Member } from './members.ts';
import type { ClusterState, Order } from './state.ts';

/** Sends an order after those before it. */
export function sendOrder(state: ClusterState, member: Member, order: Order): void {
  noteOrdered(member, order.order);
  // The resume retries failures before this time. That includes the one already reported, even if
  // its timestamp is ahead of this clock.
  const keepsFailuresFromMs = Math.max(Date.now(), (member.report?.waiting?.sinceMs ?? 0) + 1);
  const isResume = order.order === 'resume';
  const staysHeld = order.liftsOnlyOwn && hasOwnHold(member);
  if (isResume && !staysHeld) noteResume(member, order.liftsOnlyOwn);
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
 * Passes a pause on to the members that repeat a failed start (AVAIL-3). They have failed, and so
 * would not get it otherwise.
 */
export function holdRepeatedStarts(state: ClusterState, by: string): void {
  if (!state.controls.paused) return;
  const repeats = ({ details, ordered }: Member): boolean =>
    details.outage?.repeatsStart === true && !ordered.isPaused;
  sendToAll(state, repeats, { order: 'pause', by });
}
