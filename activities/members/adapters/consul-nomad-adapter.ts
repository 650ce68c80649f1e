/**
 * Queries a Consul or Nomad server. Both report the statistics of hashicorp/raft in `agent/self`,
 * and their own copy of the Raft configuration in `operator/raft/configuration?stale`.
 */
import { join } from 'node:path';

import { z } from 'zod';

import type { RaftView } from '../../../core/raft/raft-view.ts';
import type { ServerAccess } from '../../../schemas/agent-config.ts';
import { StatusError } from './http-call.ts';
import { CannotTransfer, type MemberAdapter } from './member-adapter.ts';
import { checkView } from './parse-view.ts';
import { ServerApi } from './server-api.ts';

type Program = 'consul' | 'nomad';

/** A client agent has none. */
const statsSchema = z.object({
  raft: z.object({
    state: z.string(),
    term: z.string(),
    commit_index: z.string(),
    applied_index: z.string(),
    last_log_index: z.string(),
  }),
});

const consulSchema = z
  .object({
    Stats: statsSchema,
    Config: z.object({ NodeID: z.string(), Version: z.string() }),
    // Consul does not promise to keep this part.
    DebugConfig: z.object({ DataDir: z.string() }).nullable().catch(null),
  })
  .transform(({ Stats, Config, DebugConfig }) => ({
    stats: Stats.raft,
    raftId: Config.NodeID,
    version: Config.Version,
    raftDir: DebugConfig && join(DebugConfig.DataDir, 'raft'),
    nameSuffix: '',
  }));

const nomadSchema = z
  .object({
    stats: statsSchema,
    member: z.object({ Tags: z.object({ id: z.string(), build: z.string(), region: z.string() }) }),
    config: z
      .object({ DataDir: z.string(), Server: z.object({ DataDir: z.string() }) })
      .nullable()
      .catch(null),
  })
  .transform(({ stats, member: { Tags }, config }) => ({
    stats: stats.raft,
    raftId: Tags.id,
    version: Tags.build,
    raftDir: config && join(config.Server.DataDir || join(config.DataDir, 'server'), 'raft'),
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

const transfers = {
  consul: { method: 'POST', path: 'operator/raft/transfer-leader' },
  nomad: { method: 'PUT', path: 'operator/raft/transfer-leadership' },
} as const;

/** The other state is `Shutdown`. */
const roles = new Map([
  ['Leader', 'leader'],
  ['Candidate', 'candidate'],
  ['Follower', 'follower'],
]);

export function consulNomadAdapter(program: Program, access: ServerAccess): MemberAdapter {
  return {
    view: async () => viewOf(program, await askServer(program, new ServerApi(access))),
    transferLeadership: async (to) => {
      const { method, path } = transfers[program];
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
  const self = await api.get('agent/self', program === 'consul' ? consulSchema : nomadSchema);
  const { Servers } = await api.get('operator/raft/configuration?stale', configurationSchema);
  return { ...self, servers: Servers };
}

function viewOf(
  program: Program,
  { stats, raftId, servers }: Awaited<ReturnType<typeof askServer>>,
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
    members: servers.map(({ ID, Voter }) => ({ raftId: ID, voter: Voter })),
    // `latest_configuration_index` is always 0. The group's check compares the servers instead.
    changePending: false,
  });
}
