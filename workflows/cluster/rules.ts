import { patched } from '@temporalio/workflow';

import type { GroupHealth, SeenMember } from '../../core/raft/quorum.ts';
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
  const marked = { ...check, isLiteral: !patched('witnesses') };
  const hasProgram = check.members.some(({ raft }) => raft?.program !== undefined);
  if (!hasProgram || patched('program-rules')) return marked;
  return { ...marked, members: check.members.map(withoutProgram) };
}

/** Without the fields that an upgraded agent sent to a workflow that ignored them. */
function withoutProgram(seen: SeenMember): SeenMember {
  if (seen.raft === null) return seen;
  const { program: _program, members, ...raft } = seen.raft;
  return {
    ...seen,
    raft: { ...raft, members: members.map(({ healthy: _healthy, ...peer }) => peer) },
  };
}
