/**
 * How a workflow keeps the signed orders that it receives, and passes them on. The workflow never
 * reads their content.
 */
import type { Signed, SignedOrders } from '../../core/signed-orders.ts';

/**
 * The part of a workflow's state that holds the signed orders. The field is absent until the first
 * order arrives.
 */
export interface Carrying {
  signed?: SignedOrders;
}

export function takeSigned(state: Carrying, { signed }: Signed): void {
  if (signed !== undefined) addSigned(state, signed);
}

export function addSigned(state: Carrying, signed: SignedOrders): void {
  state.signed = { ...state.signed, ...signed };
}

/**
 * Restores the stored orders only if this start is signed. An unsigned start stays unsigned,
 * because a signed rollout counts only signed answers.
 */
export function restoreSigned(state: Carrying, stored: SignedOrders | undefined): void {
  if (state.signed !== undefined) state.signed = { ...stored, ...state.signed };
}

/** The `signed` field to spread into a message; empty if there are no signed orders. */
export function signedOf({ signed }: Signed): Signed {
  return signed === undefined ? {} : { signed };
}

/**
 * As {@link signedOf}, for an order to a child. A decision or a throttle needs no signature, and
 * omits the field because an emergency stop sends thousands of messages.
 */
export function signedFor(state: Signed, { order }: { readonly order: string }): Signed {
  return order === 'decide' || order === 'throttle' ? {} : signedOf(state);
}
