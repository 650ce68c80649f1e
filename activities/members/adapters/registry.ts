/**
 * Selects a member's adapter from the agent's configuration. This is the only list of adapter
 * kinds.
 */
import { replicaText, type ReplicaName } from '../../../core/ids.ts';
import type { AdapterConfig, AgentConfig } from '../../../schemas/agent-config.ts';
import { braftAdapter } from './braft-adapter.ts';
import { consulNomadAdapter } from './consul-nomad-adapter.ts';
import { execAdapter } from './exec-adapter.ts';
import { httpAdapter } from './http-adapter.ts';
import type { MemberAdapter, MemberAdapters } from './member-adapter.ts';
import { vaultAdapter } from './vault-adapter.ts';

/** The replica's own adapter, else its cluster's. */
export function configuredAdapters({ clusters, replicas }: AgentConfig): MemberAdapters {
  return (replica) => {
    const own = replicas[replicaText(replica)]?.adapter;
    const config = own ?? clusters[replica.cluster]?.adapter;
    return config === undefined ? null : adapterOf(config, replica);
  };
}

function adapterOf(config: AdapterConfig, replica: ReplicaName): MemberAdapter {
  if (config.kind === 'braft') return braftAdapter(config, replica.cluster);
  if (config.kind === 'http') return httpAdapter(config);
  if (config.kind === 'exec') return execAdapter(config, replica);
  return config.kind === 'vault' ? vaultAdapter(config) : consulNomadAdapter(config.kind, config);
}
