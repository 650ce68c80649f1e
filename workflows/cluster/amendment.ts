/**
 * Replaces the members of a running rollout after the group's membership has changed. Until then
 * the checks of the group refuse every step, including a rollback. Pure.
 */
import type { RolloutMember } from '../../schemas/cluster-rollout.ts';
import { becomeSkipped } from './member/progress.ts';
import { canBeSkipped, Member } from './members.ts';
import { forgetCheck } from './parts/checks.ts';
import { endAmendment, withdrawApproval } from './parts/controls.ts';
import { repeatPreflight, requirePreflight, rollsBackAll } from './parts/stages.ts';
import { memberNamed, replaceMembers, rolloutOf, type ClusterState } from './state.ts';

/** The members that are not among `specs`, and whose migrations have not ended. */
export function unfinishedBesides(state: ClusterState, specs: readonly RolloutMember[]): Member[] {
  return state.members.filter(
    (member) =>
      specs.every((spec) => spec.member !== member.spec.member) &&
      !['finalized', 'skipped'].includes(member.stage) &&
      !canBeSkipped(member),
  );
}

/** Runs between two actions, because an action relies on the members that it began with. */
export function amend(state: ClusterState, specs: readonly RolloutMember[]): void {
  const rollout = rolloutOf(state);
  const hasJoined = specs.some(({ member }) => memberNamed(state, member) === undefined);
  const members = specs.map((spec) => memberNamed(state, spec.member) ?? joined(state, spec));
  // A removed member stays if its migration has begun since the request was accepted.
  replaceMembers(state, [...members, ...unfinishedBesides(state, specs)]);
  forgetCheck(state);
  repeatPreflight(state);
  endAmendment(state);
  if (!hasJoined || rollsBackAll(state)) return;
  requirePreflight(state);
  // The approval was given for other members.
  if (rollout.policy.approval !== 'none') withdrawApproval(state);
}

function joined(state: ClusterState, spec: RolloutMember): Member {
  const member = new Member(
    spec,
    rolloutOf(state).policy.shape === 'binary' ? 'binary' : 'storage',
  );
  if (rollsBackAll(state)) becomeSkipped(member, 'it joined during the rollback');
  return member;
}
