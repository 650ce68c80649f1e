/**
 * Whether a member of a Raft group may be put at risk now, and which is next (I14, ROLL-3). Pure.
 * It uses the members' own reports, which are collected one after another and so differ slightly in
 * time.
 */
import { withDeclaredViews } from './declared-views.ts';
import { hasTrait } from './programs.ts';
import type { Absence, RaftView } from './raft-view.ts';

/** A member of the group, as declared and as it answers. */
export interface SeenMember {
  readonly member: string;
  /** The member's id in the group's Raft configuration. */
  readonly raftId: string;
  /** The member's Raft state. Null if the member did not respond; `problem` gives the reason. */
  readonly raft: RaftView | null;
  readonly problem: string | null;
  readonly absence?: Absence;
  /** Its replica was deleted on purpose, or its service has requested that (CUT-24). */
  readonly isDeleted?: true;
  /** Whether its agent has an adapter. Absent if it is unknown, or does not matter. */
  readonly hasAdapter?: boolean;
  /**
   * The phase in which its record is in transition, or null. Running workflows store this field
   * name.
   */
  readonly halfWay: string | null;
}

/** Why a group may not be touched now: one refusal for each reason that was found. */
export interface Refusal {
  readonly kind:
    | 'unreachable'
    | 'unhealthy'
    | 'no-leader'
    | 'lagging'
    | 'change-pending'
    | 'no-quorum'
    | 'at-risk'
    | 'not-as-declared';
  readonly member: string | null;
  readonly reason: string;
}

export interface GroupHealth {
  readonly members: readonly SeenMember[];
  /** A member that is more than this many committed entries behind is lagging. */
  readonly maxLagEntries: number;
  /** Present if the policy has `smallGroup`: the most voters that the group was seen to have. */
  readonly voters?: number;
  /** A candidate whose migration has begun counts as stopped even if it leads. */
  readonly assumesStop?: boolean;
  /** The names of its undeclared members. Absent if there are none. */
  readonly undeclared?: readonly string[];
}

export interface Candidate {
  readonly member: string;
  /** Its process keeps running during the migration, so it responds and counts for the group. */
  readonly staysUp: boolean;
  /** The requesting rollout has begun to migrate it, so it is expected to be in transition. */
  readonly isUnderWay: boolean;
}

/** The group as the rules below read it. */
function asDeclared(group: GroupHealth): GroupHealth {
  return { ...group, members: withDeclaredViews(group.members) };
}

/** The member that reports itself as leader in the group's newest term; null if there is none. */
export function leaderOf(members: readonly SeenMember[]): SeenMember | null {
  const leader = leaderAmong(withDeclaredViews(members));
  return members.find(({ member }) => member === leader?.member) ?? null;
}

function leaderAmong(members: readonly SeenMember[]): SeenMember | null {
  const answering = members.filter(({ raft }) => raft !== null);
  const newest = answering.reduce((term, { raft }) => max(term, BigInt(raft?.term ?? 0)), 0n);
  const leaders = answering.filter(
    ({ raft, raftId }) =>
      raft?.role === 'leader' && BigInt(raft.term) === newest && raft.leader === raftId,
  );
  return leaders.length === 1 ? (leaders[0] ?? null) : null;
}

/** A member's health at the time of the query. */
export interface MemberHealth {
  /** The time of the query, in milliseconds since 1970. Absent in data from earlier releases. */
  readonly atMs?: number;
  readonly role: RaftView['role'] | 'unreachable';
  /** How many committed entries it is behind; null if there is no leader. */
  readonly lag: string | null;
}

export function healthOf(group: GroupHealth, { raft }: SeenMember): MemberHealth {
  const leader = leaderAmong(asDeclared(group).members)?.raft ?? null;
  if (raft === null) return { role: 'unreachable', lag: null };
  return { role: raft.role, lag: leader && String(lagOf(raft, leader)) };
}

/** All reasons not to put `candidate` at risk now. An empty list allows it. */
export function refusalsOf(given: GroupHealth, candidate: Candidate): readonly Refusal[] {
  const group = asDeclared(given);
  const others = group.members.filter(({ member }) => member !== candidate.member);
  const { isUnderWay, staysUp } = candidate;
  // A stopped member cannot respond. One whose stop has failed may have been elected since.
  const isLeading = !group.assumesStop && leaderAmong(group.members)?.member === candidate.member;
  const isStopped = isUnderWay && !staysUp && !isLeading;
  const asked = isStopped ? others : group.members;
  const leader = leaderAmong(asked);
  const refusals: Refusal[] = asked.flatMap((seen) => ofMember(seen, leader, group));
  for (const { member, halfWay } of isUnderWay ? others : group.members) {
    if (halfWay !== null) refusals.push(atRisk(member, halfWay));
  }
  refusals.push(...(group.undeclared ?? []).map(notDeclared));
  if (leader === null) {
    refusals.push({
      kind: 'no-leader',
      member: null,
      reason: `no member${group.undeclared ? ' of the inventory' : ''} is the leader of the newest term`,
    });
    return refusals;
  }
  // A stopped member that autopilot has removed is added again only after its cutover.
  const mayBeOut = isStopped && hasTrait(leader.raft, 'removesStopped');
  refusals.push(...ofConfiguration(leader, group, mayBeOut ? candidate.member : null));
  const short =
    quorumWithout({ group, leader, candidate }) ?? dataWithout({ group, leader, candidate });
  if (short !== null) refusals.push({ kind: 'no-quorum', member: null, reason: short });
  return refusals;
}

/** The refusals that concern one member. */
function ofMember(
  { member, raft, problem, raftId }: SeenMember,
  leader: SeenMember | null,
  { maxLagEntries }: GroupHealth,
): Refusal[] {
  if (raft === null) {
    return [{ kind: 'unreachable', member, reason: problem ?? 'it does not answer' }];
  }
  if (raft.raftId !== undefined && raft.raftId !== raftId) {
    const reason = `its adapter reaches the node ${raft.raftId}, but the inventory expects ${raftId}: correct the adapter in agent.json, or the member's raftId`;
    return [{ kind: 'not-as-declared', member, reason }];
  }
  const found: Refusal[] = [];
  if (raft.changePending) {
    const reason = 'a change of the group’s configuration is not committed yet';
    found.push({ kind: 'change-pending', member, reason });
  }
  if (!['leader', 'follower', 'learner'].includes(raft.role)) {
    found.push({ kind: 'unhealthy', member, reason: `its role is ${raft.role}` });
  }
  if (leader?.raft === null || leader === null) return found;
  if (raft.leader !== leader.raftId || raft.term !== leader.raft.term) {
    const follows = `it follows ${raft.leader ?? 'nobody'}${inTerm(raft)}`;
    const reason = `${follows}, not ${leader.raftId}${inTerm(leader.raft)}`;
    found.push({ kind: 'no-leader', member, reason });
  } else if (raft.role === 'leader' && raftId !== leader.raftId) {
    found.push({ kind: 'no-leader', member, reason: 'it also claims to be the leader' });
  }
  if (
    hasTrait(raft, 'hidesChanges') &&
    configurationText(raft) !== configurationText(leader.raft)
  ) {
    const reason = 'its Raft configuration differs from the leader’s';
    found.push({ kind: 'change-pending', member, reason });
  }
  if (leader.raft.members.some((peer) => peer.raftId === raftId && peer.healthy === false)) {
    found.push({ kind: 'unhealthy', member, reason: 'the leader does not rate it as healthy' });
  }
  const lag = lagOf(raft, leader.raft);
  if (lag > BigInt(maxLagEntries)) {
    const reason = `it is ${lag} committed entries behind, and the limit is ${maxLagEntries}`;
    found.push({ kind: 'lagging', member, reason });
  }
  return found;
}

function inTerm(view: RaftView): string {
  return hasTrait(view, 'hidesTerm') ? '' : ` in term ${view.term}`;
}

function configurationText({ members }: RaftView): string {
  return JSON.stringify(members.map(({ raftId, voter }) => `${raftId} ${voter}`).toSorted());
}

/**
 * Checks that the group's Raft configuration names exactly the declared members.
 * @param exempt a member that may be missing from it
 */
function ofConfiguration(
  leader: SeenMember,
  { members, undeclared }: GroupHealth,
  exempt: string | null,
): Refusal[] {
  const configured = new Set(leader.raft?.members.map(({ raftId }) => raftId));
  const declared = new Set(members.map(({ raftId }) => raftId));
  return [
    ...[...configured]
      .filter((raftId) => !declared.has(raftId) && undeclared === undefined)
      .map((raftId) => `the group has a member ${raftId} that is not in the inventory`),
    ...members
      .filter(({ member, raftId }) => !configured.has(raftId) && member !== exempt)
      .map(({ member, raftId }) => `${member} (${raftId}) is not a member of the group`),
  ].map((reason) => ({ kind: 'not-as-declared', member: null, reason }));
}

/** The names of the undeclared members, by the leader's configuration or else by a follower's. */
export function undeclaredNames(given: readonly SeenMember[]): string[] {
  const members = withDeclaredViews(given);
  const { raft } = leaderAmong(members) ?? members.find((one) => one.raft?.leader != null) ?? {};
  return (raft?.members ?? [])
    .filter((peer) => members.every(({ raftId }) => raftId !== peer.raftId))
    .map(({ name, raftId }) => name ?? raftId);
}

export function notDeclared(name: string): Refusal {
  const reason = `the group has a member ${name} that is not in the inventory: add it, for an enrolled cluster by running enroll again`;
  return { kind: 'not-as-declared', member: null, reason };
}

interface Risk {
  readonly group: GroupHealth;
  readonly leader: SeenMember;
  readonly candidate: Candidate;
}

/** Why the other members would not be a healthy majority; null if they would. */
function quorumWithout({ group, leader, candidate }: Risk): string | null {
  const voters = votersOf(leader);
  const healthy = group.members.filter(
    (seen) => voters.has(seen.raftId) && ofMember(seen, leader, group).length === 0,
  );
  const rest = healthy.filter(
    ({ member, halfWay }) => member !== candidate.member && halfWay === null,
  );
  const majority = Math.floor(voters.size / 2) + 1;
  // A group of one or two never tolerates a loss, so it is enough that no member stops.
  const counted = candidate.staysUp && voters.size <= 2 ? healthy : rest;
  if (counted.length >= majority) return null;
  if (group.undeclared !== undefined)
    return `the group may not be able to spare ${candidate.member}, because the health of ${group.undeclared.join(', ')} is unknown`;
  const reason = `without ${candidate.member} there are ${rest.length} healthy voters of ${voters.size}, and ${majority} are needed`;
  const unpromoted = group.members
    .filter(({ raft, raftId }) => hasTrait(raft, 'removesStopped') && !voters.has(raftId))
    .map(({ member }) => `; autopilot has not made ${member} a voter`);
  return reason + unpromoted.join('');
}

/** Why only witnesses would have the newest entries; null when a data member has them too. */
function dataWithout({ group, leader, candidate }: Risk): string | null {
  const { member, staysUp } = candidate;
  const witnesses = group.members.filter(({ raft }) => raft?.witness);
  if (witnesses.length === 0 || witnesses.some((seen) => seen.member === member)) return null;
  // As in a group of one: the only data member may be moved if it does not stop.
  const voters = votersOf(leader);
  const dataVoters = group.members.filter((seen) => voters.has(seen.raftId) && !seen.raft?.witness);
  if (staysUp && dataVoters.length === 1) return null;
  // A witness that leads would send the missing entries without their payloads.
  const needed = leader.raft?.witness ? BigInt(leader.raft.lastIndex) : 0n;
  const others = ableToLead(group, { leader, member });
  if (others.some(({ raft }) => BigInt(raft?.lastIndex ?? 0) >= needed)) return null;
  const names = witnesses.map((seen) => seen.member).join(', ');
  return `without ${member} no data member is caught up, and a witness (${names}) keeps no data`;
}

/** The healthy voters besides `member` that keep the data. */
function ableToLead(
  group: GroupHealth,
  { leader, member }: { readonly leader: SeenMember; readonly member: string },
): SeenMember[] {
  const voters = votersOf(leader);
  return group.members.filter(
    (seen) =>
      seen.member !== member &&
      seen.halfWay === null &&
      voters.has(seen.raftId) &&
      !seen.raft?.witness &&
      ofMember(seen, leader, group).length === 0,
  );
}

function votersOf(leader: SeenMember): ReadonlySet<string> {
  const members = leader.raft?.members ?? [];
  return new Set(members.filter(({ voter }) => voter).map(({ raftId }) => raftId));
}

function atRisk(member: string, phase: string): Refusal {
  return { kind: 'at-risk', member, reason: `it is in transition, in phase ${phase}` };
}

/** How many of the leader's committed entries the other member has not applied or does not hold. */
function lagOf(raft: RaftView, leader: RaftView): bigint {
  const held = min(BigInt(raft.lastIndex), BigInt(raft.appliedIndex));
  return max(0n, BigInt(leader.commitIndex) - held);
}

/**
 * Returns the pending members in the order of their migration: learners, then `first`, then the
 * others by name. The leader is always last.
 */
export function orderOf(
  group: GroupHealth,
  { pending, first }: { readonly pending: readonly string[]; readonly first: readonly string[] },
): readonly string[] {
  const leader = leaderAmong(asDeclared(group).members);
  const voters = leader === null ? null : votersOf(leader);
  const place = (name: string) => (first.includes(name) ? first.indexOf(name) : first.length);
  const keyOf = ({ member, raftId }: SeenMember): readonly number[] => [
    raftId === leader?.raftId ? 1 : 0,
    voters === null || voters.has(raftId) ? 1 : 0,
    place(member),
  ];
  return group.members
    .filter(({ member }) => pending.includes(member))
    .toSorted((a, b) => compare(keyOf(a), keyOf(b)) || (a.member < b.member ? -1 : 1))
    .map(({ member }) => member);
}

function compare(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((value, i) => value !== b[i]);
  return at < 0 ? 0 : (a[at] ?? 0) - (b[at] ?? 0);
}

/**
 * Who should lead before `member` is put at risk: a caught-up voter that has been migrated or, if
 * none has been, any caught-up voter, but never a witness. Null if no transfer is needed, because
 * `member` is not the leader or is the only voter with data.
 */
export function successorOf(
  given: GroupHealth,
  { member, moved }: { readonly member: string; readonly moved: readonly string[] },
): SeenMember | null {
  const group = asDeclared(given);
  const leader = leaderAmong(group.members);
  if (leader?.member !== member) return null;
  const able = ableToLead(group, { leader, member });
  const preferred = able.filter((seen) => moved.includes(seen.member));
  const [best] = (preferred.length > 0 ? preferred : able).toSorted((a, b) =>
    BigInt(a.raft?.lastIndex ?? 0) > BigInt(b.raft?.lastIndex ?? 0) ? -1 : 1,
  );
  return given.members.find((seen) => seen.member === best?.member) ?? null;
}

function max(a: bigint, b: bigint): bigint {
  return a > b ? a : b;
}

function min(a: bigint, b: bigint): bigint {
  return a < b ? a : b;
}
