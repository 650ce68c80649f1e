/** Whether a member has left its group's Raft configuration, or was rebuilt (ROLL-9). Pure. */
import { printedWord } from '../text/shell-word.ts';
import { hasVaultApi, programs } from './programs.ts';
import { withDeclaredViews } from './declared-views.ts';
import type { SeenMember } from './quorum.ts';
import { whyNotServing } from './stop-verdict.ts';

/**
 * Why the member may still belong to its group; null if it has left. The leader may be a server
 * that has no agent yet, so a majority of the voters can confirm it too. A deleted group has
 * neither, so the member's own machine confirms the deletion.
 */
export function whyNotDeparted(given: readonly SeenMember[], name: string): string | null {
  const members = withDeclaredViews(given);
  const { raftId: id, isDeleted = false } = members.find(({ member }) => member === name) ?? {};
  const views = members.flatMap(({ member, raftId, raft }) =>
    member === name || raft?.leader == null ? [] : { ...raft, member, raftId },
  );
  const listing = views.find((view) => view.members.some(({ raftId }) => raftId === id));
  if (listing !== undefined) return `${listing.member} still lists ${name}`;
  if (views.some(({ changePending }) => changePending)) return 'the change is not committed yet';
  const isConfirmed = views.some(({ role, members: peers }) => {
    const voters = peers.filter(({ voter }) => voter);
    const agreeing = voters.filter((peer) => views.some(({ raftId }) => raftId === peer.raftId));
    return role === 'leader' || agreeing.length > voters.length / 2;
  });
  return isConfirmed || isDeleted
    ? null
    : 'neither the leader nor a majority of the voters answers';
}

/**
 * Why the member does not serve in its group; null if it does. A server that was wiped may have
 * formed a group of its own, so another member must confirm it.
 */
export function whyNotRejoined(given: readonly SeenMember[], name: string): string | null {
  const members = withDeclaredViews(given);
  const own = members.find(({ member }) => member === name);
  if (own === undefined) return 'it was not asked';
  const { raft, raftId } = own;
  if ((raft?.raftId ?? raftId) !== raftId) return 'another node answers in its place';
  const isConfirmed = members.some(
    (other) =>
      other !== own &&
      other.raft?.leader === raft?.leader &&
      other.raft?.members.some((peer) => peer.raftId === raftId),
  );
  return whyNotServing(own) ?? (isConfirmed ? null : 'no other member is in a group with it');
}

export function giveUpCommand(cluster: string, member: string): string {
  return `quorumshift cluster skip ${cluster} ${member} --departed`;
}

/** The command that deletes the copies of a replica that its service no longer wants. */
export function deleteCommand(replica: string): string {
  return `quorumshift replica delete ${replica} --reason unused`;
}

/**
 * What to do about a member whose machine is silent, and that Vault keeps as a voter; null for any
 * other. The autopilots of Consul and Nomad remove a dead server by default.
 */
export function deadVoterText(given: readonly SeenMember[], raftId: string): string | null {
  const program = given.map(({ raft }) => raft?.program).find(hasVaultApi);
  if (program === undefined) return null;
  const { title, command } = programs[program];
  const listed = given
    .flatMap(({ raft }) => raft?.members ?? [])
    .filter((peer) => peer.raftId === raftId && peer.voter);
  if (listed.length === 0 || listed.some(({ healthy }) => healthy === true)) return null;
  return `${title} still counts ${raftId} as a voter (start its machine, or if that is gone for good, run "${command} operator raft remove-peer ${printedWord(raftId)}")`;
}

/**
 * Whether the group is healthy without these members, and has at least this many voters. A server
 * that autopilot has dropped because it is only stopped has no successor, so a voter is missing.
 */
export function isWholeWithout(
  given: readonly SeenMember[],
  { gone, voters }: { readonly gone: readonly string[]; readonly voters: number },
): boolean {
  const rest = given.filter(({ member }) => !gone.includes(member));
  const isWhole = ({ raft }: SeenMember): boolean =>
    raft !== null &&
    !raft.changePending &&
    raft.members.filter(({ voter }) => voter).length >= voters &&
    raft.members.every(({ healthy }) => healthy !== false);
  return rest.length > 0 && rest.every((one) => whyNotServing(one) === null && isWhole(one));
}
