/**
 * Queries a Consul or Nomad server. Both report the statistics of hashicorp/raft in `agent/self`,
 * and their own copy of the Raft configuration in `operator/raft/configuration?stale`.
 */
import { join } from 'node:path';

import { z } from 'zod';

import type { RaftView } from '../../../core/raft/raft-view.ts';
import type { ServerAccess } from '../../../schemas/agent-config.ts';
import { Obstacle, type Warning } from '../../preflight/findings.ts';
import { StatusError } from './http-call.ts';
import { CannotTransfer, type MemberAdapter } from './member-adapter.ts';
import { consulWork, nomadWork } from './machine-work.ts';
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

type Program = 'consul' | 'nomad';

const logStoreSchema = z.enum(['boltdb', 'wal']).optional().catch(undefined);

/** A client agent has none. */
const statsSchema = z.object({
  raft: z.object({
    state: z.string(),
    term: z.string(),
    commit_index: z.string(),
    applied_index: z.string(),
    last_log_index: z.string(),
    logstore_backend: logStoreSchema,
  }),
});

const consulSchema = z
  .object({
    Stats: statsSchema,
    Config: z.object({ NodeID: z.string(), Version: z.string() }),
    // Consul does not promise to keep this part.
    DebugConfig: z
      .object({
        DataDir: z.string(),
        BootstrapExpect: z.int().optional(),
        RaftLogStoreConfig: z.object({ Backend: logStoreSchema }).optional(),
      })
      .nullable()
      .catch(null),
  })
  .transform(({ Stats, Config, DebugConfig }) => ({
    stats: Stats.raft,
    raftId: Config.NodeID,
    version: Config.Version,
    raftDir: DebugConfig && join(DebugConfig.DataDir, 'raft'),
    logStore: DebugConfig?.RaftLogStoreConfig?.Backend,
    expected: DebugConfig?.BootstrapExpect ?? 0,
    nameSuffix: '',
  }));

const nomadSchema = z
  .object({
    stats: statsSchema,
    member: z.object({ Tags: z.object({ id: z.string(), build: z.string(), region: z.string() }) }),
    config: z
      .object({
        DataDir: z.string(),
        Server: z.object({ DataDir: z.string(), BootstrapExpect: z.int().optional() }),
      })
      .nullable()
      .catch(null),
  })
  .transform(({ stats, member: { Tags }, config }) => ({
    stats: stats.raft,
    raftId: Tags.id,
    version: Tags.build,
    raftDir: config && join(config.Server.DataDir || join(config.DataDir, 'server'), 'raft'),
    logStore: stats.raft.logstore_backend,
    expected: config?.Server.BootstrapExpect ?? 0,
    nameSuffix: `.${Tags.region}`,
  }));

const configurationSchema = z.object({
  Servers: z.array(
    z.object({
      ID: z.string(),
      Node: z.string(),
      Address: z.string(),
      Leader: z.boolean(),
      Voter: z.boolean(),
    }),
  ),
});

const healthSchema = z.object({
  Servers: z.array(z.object({ ID: z.string(), Healthy: z.boolean() })).nullable(),
});

const rootsSchema = z.object({ TrustDomain: z.string().regex(/^[^.]/) });
const datacenterSchema = z.object({ Config: z.object({ Datacenter: z.string() }) });

/** True if the list names an address. */
const hasAddress = z
  .array(z.string())
  .nullish()
  .transform((list) => (list ?? []).length > 0);

const consulRejoining = z
  .object({
    DebugConfig: z.object({
      LeaveOnTerm: z.boolean(),
      SkipLeaveOnInt: z.boolean().optional(),
      RejoinAfterLeave: z.boolean().optional(),
      RetryJoinLAN: hasAddress,
      StartJoinAddrsLAN: hasAddress,
    }),
  })
  .transform(({ DebugConfig: config }) => ({
    onTerminate: config.LeaveOnTerm,
    onInterrupt: config.SkipLeaveOnInt === false && 'skip_leave_on_interrupt = false',
    joins: config.RejoinAfterLeave === true || config.RetryJoinLAN || config.StartJoinAddrsLAN,
    asksConsul: false,
  }));

const nomadJoin = z.object({ RetryJoin: hasAddress, StartJoin: hasAddress });
const nomadConsul = z.object({ ServerAutoJoin: z.boolean().nullish() });

const nomadRejoining = z
  .object({
    config: z.object({
      LeaveOnTerm: z.boolean(),
      // The unit of HashiCorp's package stops Nomad with SIGINT.
      LeaveOnInt: z.boolean().optional(),
      Server: nomadJoin.extend({
        RejoinAfterLeave: z.boolean().optional(),
        ServerJoin: nomadJoin.nullish(),
      }),
      Consul: nomadConsul.nullish(),
      Consuls: z.array(nomadConsul).nullish(),
    }),
  })
  .transform(({ config: { LeaveOnTerm, LeaveOnInt, Server, Consul, Consuls } }) => ({
    onTerminate: LeaveOnTerm,
    onInterrupt: LeaveOnInt === true && 'leave_on_interrupt',
    joins:
      Server.RejoinAfterLeave === true ||
      [Server, Server.ServerJoin].some((by) => by && (by.RetryJoin || by.StartJoin)),
    asksConsul: (Consuls?.[0] ?? Consul)?.ServerAutoJoin === true,
  }));

const dialects = {
  consul: {
    self: consulSchema,
    rejoining: consulRejoining,
    transfer: { method: 'POST', path: 'operator/raft/transfer-leader' },
    mayTransfer: requireOperatorWrite,
  },
  nomad: {
    self: nomadSchema,
    rejoining: nomadRejoining,
    transfer: { method: 'PUT', path: 'operator/raft/transfer-leadership' },
    // This request needs a management token too.
    mayTransfer: async (api: ServerApi) => {
      await api.send('GET', 'operator/raft/configuration?stale');
    },
  },
} as const;

/** The other state is `Shutdown`. */
const roles = new Map([
  ['Leader', 'leader'],
  ['Candidate', 'candidate'],
  ['Follower', 'follower'],
]);

export function consulNomadProgram(program: Program): ServerProgram {
  const { self, mayTransfer } = dialects[program];
  return {
    adapter: (access) => consulNomadAdapter(program, access),
    cluster: (api, isEnrolling) => clusterOf(program, api, isEnrolling),
    release: async (api) => ({ version: versionOf((await api.get('agent/self', self)).version) }),
    rejoins: (api, manner) => rejoins(program, api, manner),
    otherWork: program === 'nomad' ? nomadWork : consulWork,
    mayTransfer,
  };
}

export function consulNomadAdapter(program: Program, access: ServerAccess): MemberAdapter {
  return {
    view: async () => viewOf(program, await askServer(program, new ServerApi(access))),
    viewWithPeers: () => viewWithPeers(program, new ServerApi(access)),
    transferLeadership: async (to) => {
      const { method, path } = dialects[program].transfer;
      try {
        await new ServerApi(access).send(method, `${path}?id=${encodeURIComponent(to)}`);
      } catch (error) {
        if (!(error instanceof StatusError) || error.status !== 404) throw error;
        throw new CannotTransfer(`this version of ${program} has no /v1/${path}`);
      }
    },
  };
}

/** What the server reports of itself and of its group. */
export async function askServer(program: Program, api: ServerApi) {
  const self = await api.get('agent/self', dialects[program].self);
  const { Servers } = await api.get('operator/raft/configuration?stale', configurationSchema);
  return { ...self, servers: Servers };
}

function viewOf(
  program: Program,
  { stats, raftId, servers, expected }: Awaited<ReturnType<typeof askServer>>,
): RaftView {
  const role = roles.get(stats.state) ?? 'unknown';
  const isVoter = servers.some(({ ID, Voter }) => ID === raftId && Voter);
  return checkView({
    program,
    raftId,
    role: role === 'follower' && !isVoter ? 'learner' : role,
    term: stats.term,
    leader: servers.find(({ Leader }) => Leader)?.ID ?? null,
    commitIndex: stats.commit_index,
    appliedIndex: stats.applied_index,
    lastIndex: stats.last_log_index,
    members: servers.map(({ ID, Node, Address, Voter }) => ({
      raftId: ID,
      name: Node === '(unknown)' ? Address : Node,
      voter: Voter,
    })),
    // `latest_configuration_index` is always 0. The group's check compares the servers instead.
    changePending: false,
    ...(expected > servers.length && { expectedVoters: expected }),
  });
}

async function viewWithPeers(program: Program, api: ServerApi): Promise<RaftView> {
  const server = await askServer(program, api);
  const view = viewOf(program, server);
  // Only the leader rates the servers.
  if (view.leader === null || view.members.length === 1) return view;
  const { Servers } = await api.getHealth('operator/autopilot/health', healthSchema);
  const peers = server.servers.map(({ ID: raftId, Address: address }) => {
    return {
      raftId,
      address,
      healthy: (Servers ?? []).some(({ ID, Healthy }) => ID === raftId && Healthy),
    };
  });
  return withPeerHealth(view, peers);
}

async function clusterOf(
  program: Program,
  api: ServerApi,
  isEnrolling = false,
): Promise<FoundCluster> {
  const { version, raftDir, logStore, servers, nameSuffix } = await askServer(program, api);
  const known = servers.filter(({ Node }) => Node !== '(unknown)');
  const unknown = servers
    .filter((server) => !known.includes(server))
    .map(({ ID, Address }) => ({ name: Address, raftId: ID, host: hostOf(Address), url: null }));
  if (unknown[0] !== undefined && !isEnrolling)
    throw new Error(`it does not know the server at ${unknown[0].name}`);
  return {
    version: versionOf(version),
    raftDir,
    logStore,
    ...(isEnrolling && {
      unknown,
      identity: program === 'consul' ? await consulIdentity(api) : null,
    }),
    servers: known.map(({ ID, Node, Address }) => {
      const name = Node.endsWith(nameSuffix)
        ? Node.slice(0, Node.length - nameSuffix.length)
        : Node;
      return { name, raftId: ID, host: hostOf(Address), url: null };
    }),
  };
}

/**
 * The trust domain of Consul's service mesh, with the datacenter, because federated datacenters
 * share that domain. Null if the mesh is disabled, or the server does not tell.
 */
async function consulIdentity(api: ServerApi): Promise<string | null> {
  try {
    const { TrustDomain } = await api.get('connect/ca/roots?stale', rootsSchema);
    const { Config } = await api.get('agent/self', datacenterSchema);
    return `${Config.Datacenter}.${TrustDomain}`;
  } catch {
    return null;
  }
}

/**
 * Checks that the server would find its group again after a stop. A server that has left forgets
 * the others, and they do not look for it.
 */
async function rejoins(
  program: Program,
  api: ServerApi,
  { command, interrupts, terminates, lacksJoin }: StopManner = {
    command: null,
    interrupts: true,
    terminates: true,
  },
): Promise<string | Warning> {
  const { onTerminate, onInterrupt, joins, asksConsul } = await api.get(
    'agent/self',
    dialects[program].rejoining,
  );
  const leavesBy =
    command ?? (terminates && onTerminate ? 'leave_on_terminate' : interrupts && onInterrupt);
  if (leavesBy === false) return 'it does not leave when it is stopped';
  if (joins && lacksJoin !== true) return 'it leaves, and joins again';
  if ((await askServer(program, api)).servers.length === 1) return 'it is the only server';
  const leaves = `the server leaves the cluster when it is stopped (${leavesBy}), and has no retry_join`;
  const remedy = 'add retry_join with the other servers to its configuration, and restart it';
  if (!asksConsul) throw new Obstacle(`${leaves}, so it would never return`, remedy);
  return { warning: `${leaves}, so it returns only if it finds the others in Consul`, remedy };
}

/**
 * Checks that the token has `operator = "write"`, which a leadership transfer needs. Consul's own
 * web page asks for its permissions in this way.
 */
async function requireOperatorWrite(api: ServerApi): Promise<void> {
  const schema = z.tuple([z.object({ Allow: z.boolean() })]);
  const question = [{ Resource: 'operator', Access: 'write' }];
  const [{ Allow }] = await api.get('internal/acl/authorize', schema, question);
  if (Allow) return;
  throw new Obstacle(
    'the token may not transfer the leadership',
    'add operator = "write" to its policy',
  );
}
