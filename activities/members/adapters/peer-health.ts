/**
 * Rates the peers of a Consul, Nomad or Vault server. Autopilot notices a lost server only after
 * several seconds, so each peer's Raft port is tried too. A sealed Vault has closed that port.
 */
import { connect } from 'node:net';

import type { RaftView } from '../../../core/raft/raft-view.ts';

export interface RatedPeer {
  readonly raftId: string;
  /** `host:port`, with an IPv6 address in brackets. */
  readonly address: string;
  /** By the leader's autopilot. */
  readonly healthy: boolean;
}

/** With the adapter's own limit, the query stays below 5 s. */
const connectMs = 800;

export async function withPeerHealth(
  view: RaftView,
  peers: readonly RatedPeer[],
): Promise<RaftView> {
  const members = view.members.map(async (member) => {
    const peer = peers.find(({ raftId }) => raftId === member.raftId);
    return { ...member, healthy: peer?.healthy === true && (await isListening(peer.address)) };
  });
  return { ...view, members: await Promise.all(members) };
}

function isListening(address: string): Promise<boolean> {
  const [, host, port] = /^\[?(.+?)\]?:(\d{1,5})$/.exec(address) ?? [];
  if (host === undefined) return Promise.resolve(false);
  return new Promise((resolve) => {
    const socket = connect({ host, port: Number(port), signal: AbortSignal.timeout(connectMs) });
    socket.on('error', () => resolve(false));
    socket.on('connect', () => {
      socket.destroy();
      resolve(true);
    });
  });
}
