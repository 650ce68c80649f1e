/** Checks a rollout's group, and stores the result for each member in the rollout's state. */
import { healthOf, orderOf } from '../../core/raft/quorum.ts';
import { stopVerdict } from '../../core/raft/stop-verdict.ts';
import { isUntouched } from './blocked.ts';
import { checkGroup, type GroupCheck } from './check-group.ts';
import { noteHealth, noteMode } from './member/checked.ts';
import { candidateOf } from './members.ts';
import {
  noteCheck,
  noteGroup,
  noteOrder,
  noteRefusals,
  noteSharing,
  noteUnsealed,
} from './parts/checks.ts';
import {
  givenUpOf,
  goingBack,
  memberNamed,
  membersAt,
  progressOf,
  rolloutOf,
  type ClusterState,
} from './state.ts';
import { refusalsOfSoaking, soakingText } from './unsealing.ts';

export async function checkMembers(state: ClusterState): Promise<GroupCheck> {
  const isSigned = state.signed !== undefined;
  const roster = { ...rolloutOf(state), ...givenUpOf(state), voters: state.checks.voters };
  const check = await checkGroup(roster, { isSigned });
  noteGroup(state, check);
  noteSharing(
    state,
    check.members.flatMap(({ sharing = [] }) => sharing),
  );
  const atMs = Date.now();
  for (const seen of check.members) {
    const member = memberNamed(state, seen.member);
    if (member === undefined) continue;
    noteHealth(member, { ...healthOf(check, seen), atMs });
    const { migrationId = null, mode = null } = seen.binding ?? {};
    if (migrationId !== null && migrationId === member.migrationId) noteMode(member, mode);
  }
  return check;
}

/**
 * Checks the group, and orders the pending members. The status shows the next member, and the
 * reasons against migrating it now.
 */
export async function checkNext(state: ClusterState): Promise<GroupCheck> {
  const progress = progressOf(state);
  const soaking = soakingText(state);
  const check = await checkMembers(state);
  noteCheck(state, { ...check, atMs: Date.now(), progress }, isUntouched(state));
  if (state.checks.unsealed !== undefined && refusalsOfSoaking(state, check).length === 0) {
    noteUnsealed(state, soaking);
  }
  const pending = membersAt(state, 'pending').map(({ spec }) => spec.member);
  const first = rolloutOf(state).policy.order;
  if (pending.length > 0) noteOrder(state, orderOf(check, { pending, first }));
  const next = memberNamed(state, state.checks.order[0] ?? '');
  const subject = goingBack(state)[0] ?? membersAt(state, 'moving')[0] ?? next;
  if (subject !== undefined)
    noteRefusals(
      state,
      stopVerdict(check, { ...candidateOf(subject), isRollback: false }).refusals,
    );
  return check;
}
