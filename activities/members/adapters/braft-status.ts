/**
 * Reads a node's state from braft's status page, `/raft_stat/<group>`. The page is the text that
 * `NodeImpl::describe` prints for each node of the group in that process: lines of `name: value`.
 */
import { isSameRaftId, isWitnessId } from '../../../core/raft/raft-id.ts';
import type { RaftView } from '../../../core/raft/raft-view.ts';
import { checkView } from './parse-view.ts';

/** braft's other states are errors, or occur before startup and at shutdown. */
const roles = new Map([
  ['LEADER', 'leader'],
  ['TRANSFERRING', 'leader'],
  ['CANDIDATE', 'candidate'],
  ['FOLLOWER', 'follower'],
]);

/** @throws Error saying what the page lacks */
export function braftView(page: string, node: { peer: string; group: string }): RaftView {
  const lines = page
    .split(/^(?=peer_id: )/m)
    .map(linesOf)
    .find((one) => isSameRaftId(one.get('peer_id') ?? '', node.peer));
  if (lines === undefined)
    throw new Error(`its status page names no node ${node.peer} of group ${node.group}`);
  const line = (name: string): string => {
    const value = lines.get(name);
    if (value === undefined) throw new Error(`its status page has no line "${name}"`);
    return value;
  };
  const raftId = line('peer_id');
  const role = roles.get(line('state')) ?? 'unknown';
  const leader = role === 'leader' ? raftId : (lines.get('leader') ?? '');
  const peers = line('peers').match(/\S+/g) ?? [];
  const commitIndex = line('last_committed_index');
  return checkView({
    raftId,
    witness: [raftId, ...peers].some((id) => isSameRaftId(id, raftId) && isWitnessId(id)),
    role,
    term: line('term'),
    leader: leader === '' || leader.startsWith('0.0.0.0:0') ? null : leader,
    commitIndex,
    appliedIndex: line('known_applied_index'),
    lastIndex: /^\(index=(\d+),/.exec(line('last_log_id'))?.[1],
    // braft has no learners, and a witness votes.
    members: peers.map((id) => ({ raftId: id, voter: true })),
    changePending:
      lines.get('changing_conf')?.startsWith('YES') === true ||
      // A joint configuration lasts for as long as there are old peers.
      lines.has('old_peers') ||
      BigInt(line('conf_index')) > BigInt(commitIndex),
  });
}

function linesOf(text: string): Map<string, string> {
  const found = [...text.matchAll(/^(\w+): *(.*?) *\r?$/gm)];
  return new Map(found.map(([, name = '', value = '']) => [name, value]));
}
