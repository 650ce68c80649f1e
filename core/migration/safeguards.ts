/**
 * Safeguards are what a run does by itself to keep its node and its group serving. They are fixed
 * when the run begins, and travel with its terms (overrides.ts). They are part of no input, so no
 * digest and no binding record depends on them. In a rollout, the policy's settings of the same
 * names take precedence.
 */
export interface Safeguards {
  /** The agent starts a stopped node whose workflow is silent (AVAIL-6). */
  readonly rescue: boolean;
  /** A node that fails on its target before the soak is rolled back (AVAIL-3). */
  readonly undoFailedStart: boolean;
  /** One of two voters may be stopped, although that costs the quorum (AVAIL-1). */
  readonly smallGroup: boolean;
}

export interface WithSafeguards {
  /** Absent in a rollout's member, and if a release before 0.17.0 began the run. */
  readonly safeguards?: Safeguards;
}

export const defaultSafeguards: Safeguards = {
  rescue: true,
  undoFailedStart: true,
  smallGroup: false,
};

const noSafeguards: Safeguards = { rescue: false, undoFailedStart: false, smallGroup: true };

export function safeguardsOf({ safeguards = noSafeguards }: WithSafeguards): Safeguards {
  return safeguards;
}

/**
 * Returns the terms with the safeguards that the run began with, overridden by the safeguards that
 * a start names.
 */
export function withSafeguards<Terms extends WithSafeguards>(
  { safeguards: _replaced, ...terms }: Terms,
  begun: WithSafeguards,
  chosen: Partial<Safeguards> = {},
): Omit<Terms, 'safeguards'> & WithSafeguards {
  if (begun.safeguards === undefined && Object.keys(chosen).length === 0) return terms;
  return { ...terms, safeguards: { ...safeguardsOf(begun), ...chosen } };
}
