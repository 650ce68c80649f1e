/** Queries all members of a group at once, each through its own agent. */
import { proxyLocalActivities } from '@temporalio/workflow';

import type { BindingView } from '../../activities/contract.ts';
import type { AnswerActivities } from '../../activities/members/signed-answers.ts';
import { contractVersion } from '../../core/ids.ts';
import { isInTransition } from '../../core/phases.ts';
import { deadVoterText } from '../../core/raft/departure.ts';
import { undeclaredNames, type GroupHealth, type SeenMember } from '../../core/raft/quorum.ts';
import { groupSize } from '../../core/raft/stop-verdict.ts';
import type { GroupRoster } from '../messages.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { failureOf } from '../shared/failures.ts';

export interface MemberCheck extends SeenMember {
  readonly binding: BindingView | null;
  /** Its agent does not respond, or its answer does not count, so its record is unknown. */
  readonly isAway: boolean;
  /** The other clusters that have a member in its process. Absent if there are none. */
  readonly sharing?: readonly string[];
}

export interface GroupCheck extends GroupHealth {
  readonly members: readonly MemberCheck[];
}

const answers = proxyLocalActivities<AnswerActivities>({ startToCloseTimeout: 10_000 });

interface CheckOptions {
  /** An answer counts only if its machine has signed it (OPS-9). */
  readonly isSigned?: boolean;
  readonly unasked?: string | undefined;
}

/**
 * Checks the group without its given-up members. If the Raft configuration then lists unknown
 * servers, the check is repeated with those members.
 */
export async function checkGroup(
  roster: GroupRoster,
  options: CheckOptions = {},
): Promise<GroupCheck> {
  const { givenUp = [] } = roster;
  const members = roster.members.filter(({ member }) => !givenUp.includes(member));
  const check = await checkAll({ ...roster, members }, options);
  const isWhole = givenUp.length === 0 || check.undeclared === undefined;
  return isWhole ? check : checkAll(unpinned(roster, givenUp), options);
}

/** Lets any agent answer for these members, because a rebuilt machine has a new id. */
export function unpinned(roster: GroupRoster, names: readonly string[]): GroupRoster {
  const members = roster.members.map((one) =>
    names.includes(one.member) ? { ...one, agentId: null } : one,
  );
  return { ...roster, members };
}

async function checkAll(
  { cluster, members, policy, voters = 0 }: GroupRoster,
  { isSigned = false, unasked }: CheckOptions,
): Promise<GroupCheck> {
  const asked = isSigned ? { cluster, challenge: await answers.newChallenge() } : { cluster };
  const withPeers = policy.smallGroup === true;
  const seen = await Promise.all(
    members.map(async (spec) =>
      spec.member === unasked
        ? unknownMember(spec, 'it was not asked')
        : checkMember(spec, { ...asked, withPeers }),
    ),
  );
  const undeclared = undeclaredNames(seen);
  const named = undeclared.length > 0 && { undeclared };
  const check = { members: seen.map(withDeadVoter), maxLagEntries: policy.maxLagEntries, ...named };
  if (!withPeers) return check;
  // A declared member that the group has dropped makes it degraded, not small.
  const sizes = seen.map(({ raft }) =>
    raft === null ? 0 : groupSize(raft) + Math.max(0, members.length - raft.members.length),
  );
  return { ...check, voters: Math.max(voters, ...sizes) };
}

function withDeadVoter(own: MemberCheck, _: number, all: readonly MemberCheck[]): MemberCheck {
  const text = own.isAway ? deadVoterText(all, own.raftId) : null;
  if (text === null) return own;
  return { ...own, problem: `${own.problem ?? ''}, and ${text}` };
}

async function checkMember(
  { member, host, agentId, raftId, source }: GroupRoster['members'][number],
  {
    cluster,
    challenge,
    withPeers,
  }: { readonly cluster: string; readonly withPeers: boolean; readonly challenge?: string },
): Promise<MemberCheck> {
  try {
    const replica = { cluster, member };
    const more = withPeers && { withPeers, ...(source && { storage: source }) };
    const request = { contractVersion, agentId, replica, ...more, ...(challenge && { challenge }) };
    const answer = await agentCalls(host).ask.readMember(request);
    if (challenge !== undefined) {
      const doubt = await answers.verifyAnswer({ host, replica, challenge, answer });
      if (doubt !== null) return unknownMember({ member, raftId }, doubt);
    }
    const { raft, problem, binding, absence, isDeleted } = answer;
    const phase = binding?.phase ?? null;
    const halfWay = isInTransition(phase) ? phase : null;
    const sharing = answer.sharesProcessWith.map((one) => one.cluster);
    return {
      member,
      raftId,
      raft,
      problem,
      halfWay,
      binding,
      isAway: false,
      ...(sharing.length > 0 && { sharing }),
      ...(absence && { absence }),
      ...(isDeleted && { isDeleted }),
      ...(withPeers && answer.hasAdapter === false && { hasAdapter: false }),
    };
  } catch (error) {
    const { kind, reason } = failureOf(error);
    const problem = kind === 'agent-away' ? `the agent of machine ${host} does not answer` : reason;
    return unknownMember({ member, raftId }, problem);
  }
}

function unknownMember(
  { member, raftId }: Pick<SeenMember, 'member' | 'raftId'>,
  problem: string,
): MemberCheck {
  return { member, raftId, isAway: true, raft: null, halfWay: null, binding: null, problem };
}
