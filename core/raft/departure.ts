/** Whether a member has left its group's Raft configuration (ROLL-9). Pure. */
import { withDeclaredViews } from './declared-views.ts';
import type { SeenMember } from './quorum.ts';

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

export function giveUpCommand(cluster: string, member: string): string {
  return `quorumshift cluster skip ${cluster} ${member} --departed`;
}

/** The command that deletes the copies of a replica that its service no longer wants. */
export function deleteCommand(replica: string): string {
  return `quorumshift replica delete ${replica} --reason unused`;
}
