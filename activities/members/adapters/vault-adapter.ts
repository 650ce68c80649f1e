/**
 * Queries a Vault server with integrated storage.
 *
 * Vault reports no term, and a standby reports neither its id nor its Raft state. It names the
 * active server from its own copy of the HA lock, even when it is cut off. Two things replace the
 * comparison of terms: a standby must get the Raft configuration from the active server, to which
 * it forwards the request, and the active server's autopilot must rate every server as healthy.
 */
import { z } from 'zod';

import type { RaftView } from '../../../core/raft/raft-view.ts';
import type { ServerAccess } from '../../../schemas/agent-config.ts';
import type { MemberAdapter } from './member-adapter.ts';
import { checkView } from './parse-view.ts';
import { ServerApi } from './server-api.ts';

/** By default, each of these states has its own status code. */
const states = ['standby', 'performancestandby', 'sealed', 'uninit', 'removed', 'haunhealthy'];
const healthPath = `sys/health?${states.map((state) => `${state}code=200`).join('&')}`;

const healthSchema = z.object({
  initialized: z.boolean(),
  sealed: z.boolean(),
  version: z.string(),
  removed_from_cluster: z.boolean().nullish(),
});

/** `int` refuses an index above 2^53, which has lost digits. */
const leaderSchema = z.object({
  is_self: z.boolean(),
  leader_cluster_address: z.string(),
  raft_committed_index: z.int(),
  raft_applied_index: z.int(),
});

const serverSchema = z.object({ node_id: z.string(), address: z.string(), voter: z.boolean() });
const configurationSchema = z.object({
  data: z.object({ config: z.object({ servers: z.array(serverSchema) }) }),
});

const autopilotSchema = z.object({
  data: z.object({ servers: z.record(z.string(), z.object({ healthy: z.boolean() })) }),
});

export function vaultAdapter(access: ServerAccess): MemberAdapter {
  return {
    view: () => viewOf(new ServerApi(access)),
    // Vault chooses the successor itself.
    transferLeadership: async () => {
      const api = new ServerApi(access);
      // A standby would forward the request, and the new leader would step down.
      const { is_self: isActive } = await api.get('sys/leader', leaderSchema);
      if (isActive) await api.send('PUT', 'sys/step-down');
    },
  };
}

/** @throws Error if the server runs no Raft, which says why */
export async function askVault(api: ServerApi) {
  const health = await api.get(healthPath, healthSchema);
  if (health.removed_from_cluster === true) throw new Error('it was removed from its cluster');
  if (!health.initialized) throw new Error('it is not initialized');
  if (health.sealed) throw new Error('it is sealed: unseal it with "vault operator unseal"');
  const leader = await api.get('sys/leader', leaderSchema);
  const { data } = await api.get('sys/storage/raft/configuration', configurationSchema);
  return { version: health.version, leader, servers: data.config.servers };
}

/** A cluster address as the Raft configuration has it. */
export function raftAddressOf(clusterAddress: string): string {
  return clusterAddress.replace(/^https?:\/\//, '').replace(/\/$/, '');
}

async function viewOf(api: ServerApi): Promise<RaftView> {
  const { leader, servers } = await askVault(api);
  const leaderAddress = raftAddressOf(leader.leader_cluster_address);
  const leaderId = servers.find(({ address }) => address === leaderAddress)?.node_id ?? null;
  const rated = leader.is_self
    ? (await api.get('sys/storage/raft/autopilot/state', autopilotSchema)).data.servers
    : null;
  return checkView({
    program: 'vault',
    ...(leader.is_self && leaderId !== null && { raftId: leaderId }),
    role: leader.is_self ? 'leader' : 'follower',
    term: '0',
    leader: leaderId,
    commitIndex: String(leader.raft_committed_index),
    appliedIndex: String(leader.raft_applied_index),
    lastIndex: String(leader.raft_committed_index),
    members: servers.map(({ node_id: raftId, voter }) => ({
      raftId,
      voter,
      ...(rated !== null && { healthy: rated[raftId]?.healthy === true }),
    })),
    changePending: false,
  });
}
