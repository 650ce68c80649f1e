/**
 * A Vault server passes its probe while it is sealed, so that the wait for an operator is neither a
 * failure nor hidden in a hook. The check before the next member waits for it. These rules do the
 * same after the last member, so that the soak does not end before every server has rejoined. Pure.
 */
import { refusalsOf, type GroupHealth, type Refusal } from '../../core/raft/quorum.ts';
import { isSmall, notServing } from '../../core/raft/stop-verdict.ts';
import type { ClusterAction } from './action.ts';
import { freshCheck, untilHealthy } from './group-risk.ts';
import { candidateOf } from './members.ts';
import { membersAt, type ClusterState } from './state.ts';

/** Null once a check has found all soaking members in the group. */
export function untilUnsealed(state: ClusterState, nowMs: number): ClusterAction | null {
  if (state.checks.unsealed === undefined || state.checks.unsealed === soakingText(state))
    return null;
  const group = freshCheck(state, nowMs);
  const refusals = group === null ? [] : refusalsOfSoaking(state, group);
  return refusals.length === 0 ? { do: 'check-group' } : untilHealthy(state, refusals, nowMs);
}

/** Identifies the migrations that soak now. */
export function soakingText(state: ClusterState): string {
  const soaking = membersAt(state, 'soaking');
  return soaking.map(({ spec, migrationId }) => `${spec.member}/${migrationId ?? ''}`).join(' ');
}

export function refusalsOfSoaking(state: ClusterState, group: GroupHealth): readonly Refusal[] {
  const soaking = membersAt(state, 'soaking');
  const [first] = soaking;
  if (first === undefined) return [];
  if (isSmall(group))
    return notServing(
      group.members.filter(({ member }) => soaking.some(({ spec }) => spec.member === member)),
    );
  return refusalsOf(group, candidateOf(first)).filter(({ kind, member }) =>
    member === null ? kind === 'no-leader' : soaking.some(({ spec }) => spec.member === member),
  );
}
