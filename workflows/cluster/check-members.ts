/** Checks a rollout's group, and stores the result for each member in the rollout's state. */
import { hasTrait } from '../../core/raft/programs.ts';
import { healthOf, orderOf } from '../../core/raft/quorum.ts';
import { stopVerdict } from '../../core/raft/stop-verdict.ts';
import { isUntouched } from './blocked.ts';
import { checkGroup, type GroupCheck } from './check-group.ts';
import { candidateOf } from './members.ts';
import { withRules } from './rules.ts';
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
  const check = withRules(
    await checkGroup(
      { ...rolloutOf(state), ...givenUpOf(state), voters: state.voters },
      { isSigned },
    ),
  );
  if (check.voters !== undefined) state.voters = check.voters;
  const atMs = Date.now();
  if (check.members.some(({ raft }) => hasTrait(raft, 'startsSealed'))) state.unsealed ??= '';
  for (const seen of check.members) {
    const member = memberNamed(state, seen.member);
    if (member === undefined) continue;
    member.standing = { ...healthOf(check, seen), atMs };
    const { migrationId = null, mode = null } = seen.binding ?? {};
    if (migrationId !== null && migrationId === member.migrationId) member.mode = mode;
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
  state.group = { ...check, atMs: Date.now(), progress };
  const voters = check.members.map(({ raft }) => raft?.members.filter(({ voter }) => voter).length);
  if (isUntouched(state)) state.firstVoters = Math.max(...voters.map((count) => count ?? 0));
  if (state.unsealed !== undefined && refusalsOfSoaking(state, check).length === 0) {
    state.unsealed = soaking;
  }
  const pending = membersAt(state, 'pending').map(({ spec }) => spec.member);
  const first = rolloutOf(state).policy.order;
  if (pending.length > 0) state.order = orderOf(check, { pending, first });
  const next = memberNamed(state, state.order[0] ?? '');
  const subject = goingBack(state)[0] ?? membersAt(state, 'moving')[0] ?? next;
  if (subject !== undefined)
    state.refusals = stopVerdict(check, { ...candidateOf(subject), isRollback: false }).refusals;
  return check;
}
