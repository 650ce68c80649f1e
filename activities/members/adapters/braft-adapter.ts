/**
 * Queries a braft node through the services that `braft::add_service` puts on its port. brpc serves
 * them over HTTP with JSON too, so the machine needs no `braft_cli`.
 */
import { isSameRaftId, isWitnessId } from '../../../core/raft/raft-id.ts';
import type { AdapterConfig } from '../../../schemas/agent-config.ts';
import { braftView } from './braft-status.ts';
import { callMember } from './http-call.ts';
import type { MemberAdapter } from './member-adapter.ts';

/** In entries, as the default of a rollout's `maxLagEntries`. */
const maxLag = 1000n;

export function braftAdapter(
  config: AdapterConfig & { readonly kind: 'braft' },
  cluster: string,
): MemberAdapter {
  const { peer, group = cluster } = config;
  const timeoutMs = config.timeoutSeconds * 1000;
  const view = async (withinMs: number, of = peer) => {
    // Without "console", brpc sends a page for browsers.
    const url = new URL(`${originOf(of)}/raft_stat/${encodeURIComponent(group)}?console=1`);
    const page = await callMember({ method: 'GET', url, timeoutMs: withinMs });
    return braftView(page, { peer: of, group });
  };
  return {
    view: () => view(timeoutMs),
    // A peer's id is the address of its own status page.
    viewWithPeers: async () => {
      const own = await view(timeoutMs / 2);
      const members = own.members.map(async (member) => {
        const theirs = await view(timeoutMs / 2, member.raftId).catch(() => null);
        const follows = theirs?.leader != null && theirs.term === own.term;
        const healthy = follows && BigInt(theirs.lastIndex) + maxLag >= BigInt(own.commitIndex);
        return { ...member, healthy, witness: isWitnessId(member.raftId) };
      });
      return { ...own, members: await Promise.all(members) };
    },
    transferLeadership: async (to) => {
      const { raftId, members } = await view(timeoutMs / 2);
      const successor = members.find((member) => isSameRaftId(member.raftId, to))?.raftId ?? to;
      // braft would obey, and the witness would then send entries without their payloads.
      if (isWitnessId(successor)) throw new Error(`${to} is a witness, and must not lead`);
      await callMember({
        method: 'POST',
        url: new URL(`${originOf(peer)}/CliService/transfer_leader`),
        json: { group_id: group, leader_id: raftId, peer_id: successor },
        timeoutMs: timeoutMs / 2,
      });
    },
  };
}

function originOf(peer: string): string {
  return `http://${peer.split(':').slice(0, 2).join(':')}`;
}
