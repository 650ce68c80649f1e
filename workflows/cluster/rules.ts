import { patched } from '@temporalio/workflow';

import type { GroupHealth } from '../../core/raft/quorum.ts';
import type { ClusterState } from './state.ts';

/**
 * Call this before anything reads {@link ClusterState.hasOldRules}: a replay may have ended since.
 */
export function chooseRules(state: ClusterState): void {
  state.hasOldRules = !patched('cluster-rules-2');
  chooseThirdRules(state);
}

/** The same for {@link ClusterState.hasSecondRules} and the rules after those alone. */
export function chooseThirdRules(state: ClusterState): void {
  state.hasSecondRules = !patched('cluster-rules-3');
  state.hasThirdRules = !patched('cluster-rules-4');
}

/**
 * Marks a check of the group that an earlier release has decided on, while its history is replayed.
 */
export function withRules<Check extends GroupHealth>(check: Check): Check {
  return { ...check, isLiteral: !patched('witnesses') };
}
