import { patched } from '@temporalio/workflow';

import type { ClusterState } from './state.ts';

/** Called before whatever reads {@link ClusterState.hasOldRules}: a replay may have ended since. */
export function chooseRules(state: ClusterState): void {
  state.hasOldRules = !patched('cluster-rules-2');
}
