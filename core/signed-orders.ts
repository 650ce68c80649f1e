/**
 * Signed orders as workflows carry them from an operator to the agents (docs/operate/security.md).
 * A newer text replaces the one of the same name. Only agents read the texts, so no replay depends
 * on a key.
 */
export type SignedOrders = Readonly<Record<string, string>>;

/** A message that may carry orders. */
export interface Signed {
  readonly signed?: SignedOrders;
}
