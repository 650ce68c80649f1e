/** Keeps random mutations within Raft's log matching, on which catching up and recovery rely. */
import type { ModelMutation, StateModel } from '../../../storage/testing/state-model.ts';

/**
 * Adds a new term to a mutation that removes the log's end. Only a later leader replaces entries,
 * so an index never gets a second entry of the same term.
 */
export function byNewLeader(model: StateModel, mutation: ModelMutation): ModelMutation {
  const { reset, truncate } = mutation;
  const removesEnd = reset !== undefined || (truncate !== undefined && 'lastKept' in truncate);
  return removesEnd ? { meta: { term: model.meta.term + 1n }, ...mutation } : mutation;
}
