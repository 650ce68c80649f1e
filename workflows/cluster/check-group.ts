/** Queries all members of a group at once, each through its own agent. */
import type { BindingView } from '../../activities/contract.ts';
import { contractVersion } from '../../core/ids.ts';
import { isInTransition } from '../../core/phases.ts';
import type { GroupHealth, SeenMember } from '../../core/raft/quorum.ts';
import type { ClusterRollout, RolloutMember } from '../../schemas/cluster-rollout.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { failureOf } from '../shared/failures.ts';

export interface MemberCheck extends SeenMember {
  readonly binding: BindingView | null;
  /** Its agent does not respond, so its record is unknown. */
  readonly isAway: boolean;
}

export interface GroupCheck extends GroupHealth {
  readonly members: readonly MemberCheck[];
}

export async function checkGroup({
  cluster,
  members,
  policy,
}: ClusterRollout): Promise<GroupCheck> {
  const seen = await Promise.all(members.map((spec) => checkMember(cluster, spec)));
  return { members: seen, maxLagEntries: policy.maxLagEntries };
}

async function checkMember(
  cluster: string,
  { member, host, agentId, raftId }: RolloutMember,
): Promise<MemberCheck> {
  try {
    const request = { contractVersion, agentId, replica: { cluster, member } };
    const answer = await agentCalls(host).ask.readMember(request);
    const { raft, problem, binding } = answer;
    const phase = binding?.phase ?? null;
    const halfWay = isInTransition(phase) ? phase : null;
    return { member, raftId, raft, problem, halfWay, binding, isAway: false };
  } catch (error) {
    const { kind, reason } = failureOf(error);
    const problem = kind === 'agent-away' ? `the agent of machine ${host} does not answer` : reason;
    const nothing = { raft: null, halfWay: null, binding: null };
    return { member, raftId, problem, isAway: true, ...nothing };
  }
}
