/**
 * Queries a braft node through the services that `braft::add_service` puts on its port. brpc serves
 * them over HTTP with JSON too, so the machine needs no `braft_cli`.
 */
import { isSameRaftId, isWitnessId } from '../../../core/raft/raft-id.ts';
import type { AdapterConfig } from '../../../schemas/agent-config.ts';
import { braftView } from './braft-status.ts';
import { callMember } from './http-call.ts';
import type { MemberAdapter } from './member-adapter.ts';

export function braftAdapter(
  config: AdapterConfig & { readonly kind: 'braft' },
  cluster: string,
): MemberAdapter {
  const { peer, group = cluster } = config;
  const origin = `http://${peer.split(':').slice(0, 2).join(':')}`;
  const timeoutMs = config.timeoutSeconds * 1000;
  const view = async (withinMs: number) => {
    // Without "console", brpc sends a page for browsers.
    const url = new URL(`${origin}/raft_stat/${encodeURIComponent(group)}?console=1`);
    return braftView(await callMember({ method: 'GET', url, timeoutMs: withinMs }), {
      peer,
      group,
    });
  };
  return {
    view: () => view(timeoutMs),
    transferLeadership: async (to) => {
      const { raftId, members } = await view(timeoutMs / 2);
      const successor = members.find((member) => isSameRaftId(member.raftId, to))?.raftId ?? to;
      // braft would obey, and the witness would then send entries without their payloads.
      if (isWitnessId(successor)) throw new Error(`${to} is a witness, and must not lead`);
      await callMember({
        method: 'POST',
        url: new URL(`${origin}/CliService/transfer_leader`),
        json: { group_id: group, leader_id: raftId, peer_id: successor },
        timeoutMs: timeoutMs / 2,
      });
    },
  };
}
