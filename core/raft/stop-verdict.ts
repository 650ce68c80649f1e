/**
 * May this member be stopped now? Rollouts, single migrations, program upgrades, rollbacks and
 * `plan` all ask here (AVAIL-1, AVAIL-2). Pure.
 */
import { overrideText } from '../migration/overrides.ts';
import { hasTrait } from './programs.ts';
import { refusalsOf, type Candidate, type GroupHealth, type Refusal } from './quorum.ts';
import { isSameRaftId } from './raft-id.ts';
import type { Absence, RaftView } from './raft-view.ts';

/** The group as one member sees it. A single migration knows no other agent. */
export interface OwnSight {
  readonly raft: RaftView | null;
  readonly problem: string | null;
  readonly absence?: Absence;
  readonly hasAdapter: boolean;
  /** The most voters that the migration has seen in the group, if it has seen any. */
  readonly voters?: number | undefined;
}

export interface StopQuestion extends Candidate {
  readonly isRollback: boolean;
  /**
   * Whether the migration holds the group's lock. The lock keeps other migrations out, so the
   * records of other members need not block the stop. Two members in transition would otherwise
   * wait for each other.
   */
  readonly isLocked?: boolean;
  /** The operator accepts that a group that has lost members counts as a small one (SITE-5). */
  readonly mayBeShrunken?: boolean;
  /** The operator has not accepted that the stop of one of two voters costs the quorum. */
  readonly keepsTwoVoters?: boolean;
}

export interface StopVerdict {
  /** Empty if the member may be stopped. */
  readonly refusals: readonly Refusal[];
  /**
   * The member's own agent has confirmed that the member does not vote, so a stop takes nothing
   * from the group.
   */
  readonly isAbsent: boolean;
  /** What the operator should know although the member may be stopped. */
  readonly warning: string | null;
  /** The member is one of two voters, so waiting does not end the refusal. */
  readonly needsSmallGroup?: true;
}

const allowed: StopVerdict = { refusals: [], isAbsent: false, warning: null };
const absent: StopVerdict = { ...allowed, isAbsent: true };

export function stopVerdict(seen: GroupHealth | OwnSight, question: StopQuestion): StopVerdict {
  if (!('members' in seen)) return byOwnSight(seen, question);
  if (isSmall(seen)) return inSmallRollout(seen, question);
  if (!question.isRollback) return { ...allowed, refusals: refusalsOf(seen, question) };
  const own = seen.members.find(({ member }) => member === question.member);
  if (own?.absence !== undefined) return absent;
  return { ...allowed, refusals: againstRollback(seen, question) };
}

/** Whether the policy's `smallGroup` applies. */
export function isSmall({ members, voters }: GroupHealth): boolean {
  return voters !== undefined && (members.length <= 2 || voters === 1 || voters === 2);
}

/**
 * Judges a stop in a small rollout. Its members may be only a part of the group, so the voters are
 * counted as the member reports them.
 */
function inSmallRollout(group: GroupHealth, question: StopQuestion): StopVerdict {
  const own = group.members.find(({ member }) => member === question.member);
  if (own === undefined)
    return refused({
      kind: 'not-as-declared',
      member: question.member,
      reason: 'it is not a member of the rollout',
    });
  const others = group.members.filter((seen) => seen !== own);
  const unwell = notServing(others);
  const unwellIds = others
    .filter((seen) => unwell.some(({ member }) => member === seen.member))
    .map(({ raftId }) => raftId);
  const raft = own.raft && {
    ...own.raft,
    members: own.raft.members.map((peer) =>
      unwellIds.some((id) => isSameRaftId(id, peer.raftId)) ? { ...peer, healthy: false } : peer,
    ),
  };
  const sight = { hasAdapter: true, ...own, raft, voters: group.voters };
  // The member's agent refuses a shrunken group itself, and knows the overrides.
  const verdict = byOwnSight(sight, { ...question, mayBeShrunken: true });
  if (verdict.isAbsent) return verdict;
  const kinds = question.isRollback
    ? question.isLocked
      ? []
      : ['at-risk']
    : ['at-risk', 'lagging'];
  const busy = refusalsOf(group, question).filter(
    ({ kind, member }) => kinds.includes(kind) && member !== own.member,
  );
  return {
    ...verdict,
    refusals: [...verdict.refusals, ...busy, ...(question.isRollback ? [] : unwell)],
  };
}

/**
 * Returns a refusal for each member that does not serve. A member without an adapter cannot report
 * that, and counts as serving because it has passed its probes.
 */
export function notServing(members: GroupHealth['members']): Refusal[] {
  return members.flatMap((seen) => {
    const reason = seen.hasAdapter === false ? null : whyNotServing(seen);
    return reason === null
      ? []
      : { kind: seen.raft === null ? 'unreachable' : 'unhealthy', member: seen.member, reason };
  });
}

/**
 * A rollback needs a healthy majority of the others, but not a flawless group, because the flaws
 * may be what the rollbacks repair.
 */
function againstRollback(given: GroupHealth, question: StopQuestion): readonly Refusal[] {
  const members = given.members.map((seen) =>
    question.isLocked || seen.member === question.member ? { ...seen, halfWay: null } : seen,
  );
  const group = { ...given, members };
  const isBlocking = ({ kind, member }: Refusal) =>
    kind === 'no-quorum' || kind === 'at-risk' || (kind === 'no-leader' && member === null);
  // The member's own answer is needed only if the member is the leader.
  const without = { ...group, assumesStop: true };
  const ofOthers = refusalsOf(without, { ...question, staysUp: false, isUnderWay: true });
  const ofAll = refusalsOf(group, { ...question, isUnderWay: false });
  return ofOthers.some(isBlocking) && ofAll.some(isBlocking) ? ofAll : [];
}

function byOwnSight(sight: OwnSight, question: StopQuestion): StopVerdict {
  const { member, staysUp, isRollback, mayBeShrunken = false } = question;
  const { raft, problem, absence, hasAdapter } = sight;
  if (absence !== undefined) return absent;
  if (!hasAdapter) return allowed;
  const size = Math.max(sight.voters ?? 0, raft === null ? 0 : groupSize(raft));
  if (size === 1 || size === 2) {
    const shrunken = raft && shrunkenText(raft);
    const isAvoidable = !staysUp && !isRollback;
    if (shrunken !== null && isAvoidable && !mayBeShrunken) {
      const reason = `${shrunken}: bring the missing server back, ${overrideText('shrunken-group')}`;
      return refused({ kind: 'no-quorum', member: null, reason });
    }
    const warning = `the group has ${size === 1 ? 'one voter' : 'two voters'}, and accepts no writes while a voter is stopped`;
    const isOneOfTwo = size === 2 && shrunken === null && raft?.role !== 'learner';
    if (isOneOfTwo && isAvoidable && question.keepsTwoVoters === true) {
      const reason = `${warning}: add a third voter, or accept that with "--small-group"`;
      return { ...refused({ kind: 'no-quorum', member: null, reason }), needsSmallGroup: true };
    }
    return staysUp ? allowed : { ...allowed, warning };
  }
  if (raft === null) {
    const reason = `it may still vote, but does not report its group: ${problem ?? ''}`;
    return refused({ kind: 'unreachable', member, reason });
  }
  if (raft.role === 'learner') return allowed;
  if (raft.leader === null)
    return refused({ kind: 'no-leader', member, reason: 'it knows no leader' });
  if (raft.changePending) {
    const reason = 'a change of the group’s configuration is not committed yet';
    return refused({ kind: 'change-pending', member, reason });
  }
  return byPeers(raft, member);
}

function byPeers({ raftId, members }: RaftView, member: string): StopVerdict {
  const voters = members.filter(({ voter }) => voter);
  const own = voters.find((peer) => isSameRaftId(peer.raftId, raftId ?? member));
  const others = voters.filter((peer) => peer !== own);
  const healthy = others.filter((peer) => peer.healthy !== false);
  // A member that does not know its id is counted as one of the healthy voters.
  const rest = Math.max(0, healthy.length - (own === undefined ? 1 : 0));
  const majority = Math.floor(voters.length / 2) + 1;
  if (rest < majority) {
    const unwell = others.filter((peer) => peer.healthy === false);
    const names = unwell.map((peer) => `; ${peer.raftId} is not healthy`).join('');
    const reason = `without ${member} there are ${rest} healthy voters of ${voters.length}, and ${majority} are needed${names}`;
    return refused({ kind: 'no-quorum', member: null, reason });
  }
  if (healthy.every((peer) => peer.witness === true)) {
    const reason = `without ${member} only witnesses are healthy, and they keep no data`;
    return refused({ kind: 'no-quorum', member: null, reason });
  }
  if (others.every((peer) => peer.healthy !== undefined)) return allowed;
  const warning =
    'the other voters were not checked, because the adapter does not report "healthy"';
  return { ...allowed, warning };
}

function refused(refusal: Refusal): StopVerdict {
  return { ...allowed, refusals: [refusal] };
}

/** The voters, and the servers that autopilot is about to make voters again. */
export function groupSize(raft: RaftView): number {
  return raft.members.filter(({ voter }) => voter || hasTrait(raft, 'removesStopped')).length;
}

/**
 * Describes a shrunken group. Null unless the group is too small to spare a voter only because it
 * has lost members.
 */
export function shrunkenText(raft: RaftView): string | null {
  const [size, expected = 0] = [groupSize(raft), raft.expectedVoters];
  if (size > 2 || expected <= size) return null;
  return `the group is degraded, with ${size} of the ${expected} servers that it expects, and a stop would cost its quorum`;
}

/** Why a member that was restarted is still at risk; null once it serves in its group again. */
export function whyNotServing({
  raft,
  problem,
}: Pick<OwnSight, 'raft' | 'problem'>): string | null {
  if (raft === null) return problem ?? 'it does not answer';
  if (raft.leader === null) return 'it knows no leader';
  if (raft.role === 'learner') {
    return hasTrait(raft, 'removesStopped') ? 'autopilot has not made it a voter again' : null;
  }
  return raft.role === 'leader' || raft.role === 'follower' ? null : `its role is ${raft.role}`;
}

export function refusalsText(refusals: readonly Refusal[]): string {
  return refusals
    .map(({ member, reason }) => (member ? `${member}: ${reason}` : reason))
    .join('; ');
}
