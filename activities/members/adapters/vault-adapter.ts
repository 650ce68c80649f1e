/**
 * Queries a Vault or OpenBao server with integrated storage.
 *
 * Vault reports no term, and a standby reports neither its id nor its Raft state. It names the
 * active server from its own copy of the HA lock, even when it is cut off. Two things replace the
 * comparison of terms: a standby must get an answer from the active server, to which it forwards a
 * request, and the active server's autopilot must rate every server as healthy.
 */
import { z } from 'zod';

import { programs, type Release } from '../../../core/raft/programs.ts';
import type { RaftView } from '../../../core/raft/raft-view.ts';
import type { ServerAccess } from '../../../schemas/agent-config.ts';
import { Obstacle, type Warning } from '../../preflight/findings.ts';
import { StatusError } from './http-call.ts';
import { Sealed, type MemberAdapter } from './member-adapter.ts';
import { checkView } from './parse-view.ts';
import { withPeerHealth } from './peer-health.ts';
import { ServerApi } from './server-api.ts';
import {
  hostOf,
  versionOf,
  type FoundCluster,
  type ServerProgram,
  type StopManner,
} from './server-program.ts';

/** By default, each of these states has its own status code. */
const states = ['standby', 'performancestandby', 'sealed', 'uninit', 'removed', 'haunhealthy'];
const healthPath = `sys/health?${states.map((state) => `${state}code=200`).join('&')}`;

const healthSchema = z.object({
  initialized: z.boolean(),
  sealed: z.boolean(),
  // A listener may redact the version and the addresses.
  version: z.string().default(''),
  cluster_id: z.string().optional(),
  enterprise: z.boolean().optional(),
  replication_dr_mode: z.string().optional(),
  removed_from_cluster: z.boolean().nullish(),
});

/** `int` refuses an index above 2^53, which has lost digits. */
const leaderSchema = z.object({
  // OpenBao 2.6 omits it on a standby.
  is_self: z.boolean().default(false),
  leader_cluster_address: z.string().default(''),
  raft_committed_index: z.int(),
  raft_applied_index: z.int(),
});

const serverSchema = z.object({
  node_id: z.string(),
  address: z.string(),
  voter: z.boolean(),
  leader: z.boolean().optional(),
});
const configurationSchema = z.object({
  data: z.object({ config: z.object({ servers: z.array(serverSchema) }) }),
});

const autopilotSchema = z.object({
  data: z.object({ servers: z.record(z.string(), z.object({ healthy: z.boolean() })) }),
});

const haStatusSchema = z.object({
  nodes: z.array(
    z.object({
      api_address: z.string(),
      cluster_address: z.string(),
      version: z.string().optional(),
    }),
  ),
});

const cleanupSchema = z.object({
  data: z.object({
    cleanup_dead_servers: z.boolean(),
    dead_server_last_contact_threshold: z.string(),
  }),
});

const capabilitiesSchema = z.object({ capabilities: z.array(z.string()) });

const autopilotPath = 'sys/storage/raft/autopilot/state';

const drSecondaryStatus = 472;

export const vaultProgram: ServerProgram = {
  adapter: vaultAdapter,
  cluster: clusterOf,
  release: releaseOf,
  rejoins,
  mayTransfer,
};

export function vaultAdapter(access: ServerAccess): MemberAdapter {
  return {
    view: () => viewOf(new ServerApi(access)),
    viewWithPeers: () => viewOf(new ServerApi(access), { withPeers: true }),
    // Vault chooses the successor itself.
    transferLeadership: async () => {
      const api = new ServerApi(access);
      // A standby would forward the request, and the new leader would step down.
      if (await isActive(api)) await api.send('PUT', 'sys/step-down');
    },
  };
}

export async function isActive(api: ServerApi): Promise<boolean> {
  return (await api.get('sys/leader', leaderSchema.pick({ is_self: true }))).is_self;
}

/** @throws Error if the server runs no Raft, which says why */
export async function askVault(api: ServerApi) {
  const health = await healthOf(api);
  if (health.removed_from_cluster === true) throw new Error('it was removed from its cluster');
  if (!health.initialized) throw new Error('it is not initialized');
  const program = programOf(health);
  if (health.sealed)
    throw new Sealed(`it is sealed: unseal it with "${programs[program].command} operator unseal"`);
  const leader = await api.get('sys/leader', leaderSchema);
  // A standby of OpenBao answers the next request itself, even when it is cut off.
  if (program === 'openbao' && !leader.is_self) await api.get(autopilotPath, autopilotSchema);
  const { data } = await api.get('sys/storage/raft/configuration', configurationSchema);
  const identity = health.cluster_id || null;
  return { version: health.version, identity, leader, servers: data.config.servers };
}

/** A cluster address as the Raft configuration has it. */
export function raftAddressOf(clusterAddress: string): string {
  return clusterAddress.replace(/^https?:\/\//, '').replace(/\/$/, '');
}

async function viewOf(api: ServerApi, { withPeers = false } = {}): Promise<RaftView> {
  const { leader, servers } = await askVault(api);
  const leaderAddress = raftAddressOf(leader.leader_cluster_address);
  // The advertised address differs from the one in Raft once `cluster_addr` has been changed.
  const leading = servers.find((one) => one.leader ?? one.address === leaderAddress);
  const leaderId = leading?.node_id ?? null;
  const rated =
    leader.is_self || withPeers
      ? (await api.get(autopilotPath, autopilotSchema)).data.servers
      : null;
  const view = checkView({
    program: api.program,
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
  if (!withPeers) return view;
  const peers = servers.map(({ node_id: raftId, address }) => {
    return { raftId, address, healthy: rated?.[raftId]?.healthy === true };
  });
  return withPeerHealth(view, peers);
}

async function clusterOf(api: ServerApi, isEnrolling = false): Promise<FoundCluster> {
  const { servers, identity } = await askVault(api);
  const { nodes } = await api.get('sys/ha-status', haStatusSchema);
  // An address that several servers advertise is that of a load balancer.
  const own = nodes.filter(
    (node) => !nodes.some((other) => other !== node && other.api_address === node.api_address),
  );
  return {
    ...(await releaseOf(api)),
    ...(isEnrolling && { identity }),
    raftDir: null,
    servers: servers.map(({ node_id: raftId, address }) => {
      const node = own.find((one) => raftAddressOf(one.cluster_address) === address);
      return { name: raftId, raftId, host: hostOf(address), url: node?.api_address || null };
    }),
  };
}

async function healthOf(api: ServerApi): Promise<z.infer<typeof healthSchema>> {
  try {
    const health = await api.get(healthPath, healthSchema);
    if (health.replication_dr_mode !== 'secondary') return health;
  } catch (error) {
    if (!(error instanceof StatusError) || error.status !== drSecondaryStatus) throw error;
  }
  throw new Obstacle(
    'the server is a DR secondary, whose Raft state no token can read',
    'migrate this cluster while it is the primary',
  );
}

/** OpenBao's versions begin at 2. It was forked before Vault began to report `enterprise`. */
function programOf({ version, enterprise }: z.infer<typeof healthSchema>): 'vault' | 'openbao' {
  return /^v?(?![01]\.)\d/.test(version) && enterprise === undefined ? 'openbao' : 'vault';
}

async function releaseOf(api: ServerApi): Promise<Release> {
  const health = await healthOf(api);
  const text = health.version || (await oldestVersion(api));
  const version = versionOf(text);
  if (programOf({ ...health, version: text }) === 'openbao')
    return { version, fork: programs.openbao.title };
  if (api.program === 'openbao')
    throw new Obstacle('the server runs Vault, and not OpenBao', 'name the program "vault"');
  return { version };
}

/** A standby cannot tell which of these nodes it is. */
async function oldestVersion(api: ServerApi): Promise<string> {
  const { nodes } = await api.get('sys/ha-status', haStatusSchema);
  const versions = nodes.flatMap(({ version }) => version || []);
  return versions.toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }))[0] ?? '';
}

async function rejoins(api: ServerApi, manner?: StopManner): Promise<string | Warning> {
  // A removed server does not join again while it has its data, even with retry_join.
  if (manner?.command?.includes('remove-peer') === true) {
    throw new Obstacle(
      `${manner.command}, so the server would never return`,
      'remove that command',
    );
  }
  const { data } = await api.get('sys/storage/raft/autopilot/configuration', cleanupSchema);
  if (!data.cleanup_dead_servers) return 'autopilot removes no server';
  return {
    warning: `with cleanup_dead_servers, autopilot can remove a server for good that is stopped or sealed for ${data.dead_server_last_contact_threshold}`,
    remedy: `unless each server is unsealed well within that time, run "${programs[api.program].command} operator raft autopilot set-config -cleanup-dead-servers=false" first`,
  };
}

async function mayTransfer(api: ServerApi): Promise<void> {
  const question = { paths: ['sys/step-down'] };
  const { capabilities } = await api.get('sys/capabilities-self', capabilitiesSchema, question);
  const has = (capability: string) => capabilities.includes(capability);
  if (has('root') || (has('update') && has('sudo'))) return;
  throw new Obstacle(
    'the token may not use sys/step-down',
    'add path "sys/step-down" { capabilities = ["update", "sudo"] } to its policy',
  );
}
