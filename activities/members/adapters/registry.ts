/**
 * Selects a member's adapter from the agent's configuration. This is the only list of adapter
 * kinds.
 */
import { replicaText, type ReplicaName } from '../../../core/ids.ts';
import type { ProgramName } from '../../../core/raft/programs.ts';
import type { AdapterConfig, AgentConfig, ServerAccess } from '../../../schemas/agent-config.ts';
import { hostedAdapter } from '../hosted-members.ts';
import { braftAdapter } from './braft-adapter.ts';
import { consulNomadProgram } from './consul-nomad-adapter.ts';
import { execAdapter } from './exec-adapter.ts';
import { httpAdapter } from './http-adapter.ts';
import type { MemberAdapter, MemberAdapters } from './member-adapter.ts';
import type { ServerProgram } from './server-program.ts';
import { vaultProgram } from './vault-adapter.ts';

export const serverPrograms: Readonly<Record<ProgramName, ServerProgram>> = {
  consul: consulNomadProgram('consul'),
  nomad: consulNomadProgram('nomad'),
  vault: vaultProgram,
  openbao: vaultProgram,
};

export function configuredAdapters(agent: AgentConfig): MemberAdapters {
  return (replica) => {
    const config = configOf(agent, replica) ?? hostedAdapter(agent, replica);
    return config === undefined ? null : adapterOf(config, { agent, replica });
  };
}

/** Null unless the replica belongs to one of the {@link serverPrograms}. */
export function serverAccessOf(agent: AgentConfig, replica: ReplicaName): ServerAccess | null {
  const config = configOf(agent, replica);
  return config !== undefined && isServer(config) ? config : null;
}

function isServer(config: AdapterConfig): config is ServerAccess {
  return config.kind in serverPrograms;
}

/**
 * Returns the configuration of the replica's own adapter, or else that of its cluster's adapter.
 */
function configOf(
  { clusters, replicas }: AgentConfig,
  replica: ReplicaName,
): AdapterConfig | undefined {
  return replicas[replicaText(replica)]?.adapter ?? clusters[replica.cluster]?.adapter;
}

function adapterOf(config: AdapterConfig, of: Parameters<typeof execAdapter>[1]): MemberAdapter {
  if (config.kind === 'braft') return braftAdapter(config, of.replica.cluster);
  if (config.kind === 'http') return httpAdapter(config);
  if (config.kind === 'exec') return execAdapter(config, of);
  return serverPrograms[config.kind].adapter(config);
}
