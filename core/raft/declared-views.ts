/**
 * Converts the ids that members report to the inventory's spelling, so that they compare as text.
 * Pure.
 */
import { isSameRaftId, isWitnessId } from './raft-id.ts';
import type { RaftView } from './raft-view.ts';

interface Declared {
  /** As the inventory spells it. */
  readonly raftId: string;
  readonly raft: RaftView | null;
}

/** Each id of a view gets the inventory's spelling, and each view's `witness` is set. */
export function withDeclaredViews<Seen extends Declared>(members: readonly Seen[]): Seen[] {
  const declared = (id: string) =>
    members.find(({ raftId }) => isSameRaftId(raftId, id))?.raftId ?? id;
  return members.map((seen) => {
    const { raft } = seen;
    if (raft === null) return seen;
    const view: RaftView = {
      ...raft,
      ...(raft.raftId !== undefined && { raftId: declared(raft.raftId) }),
      witness: isWitness(seen, members),
      leader: raft.leader && declared(raft.leader),
      members: raft.members.map((peer) => ({ ...peer, raftId: declared(peer.raftId) })),
    };
    return { ...seen, raft: view };
  });
}

/** One source suffices: the inventory, the member itself, or any member's configuration. */
function isWitness({ raftId, raft }: Declared, members: readonly Declared[]): boolean {
  const configured = members
    .flatMap((other) => other.raft?.members ?? [])
    .filter((peer) => isSameRaftId(peer.raftId, raftId));
  const itself = { raftId: raft?.raftId ?? raftId, witness: raft?.witness };
  return (
    isWitnessId(raftId) ||
    [itself, ...configured].some((peer) => peer.witness === true || isWitnessId(peer.raftId))
  );
}
