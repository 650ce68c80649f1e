/** Builds the context of this machine's activities from the agent's configuration. */
import type { AgentContext, ReadingContext } from '../../activities/agent-context.ts';
import { configuredAdapters } from '../../activities/members/adapters/registry.ts';
import { machineSites } from '../../activities/server/machine-sites.ts';
import type { Log } from '../../core/log.ts';
import type { AgentConfig } from '../../schemas/agent-config.ts';
import { findHolders } from '../../storage/binding/fences/open-files.ts';
import { loadFamilies } from '../../storage/families/registry.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { agentIdentity, computerIdentity, processText } from './agent-identity.ts';

export async function agentContext(config: AgentConfig, log: Log): Promise<AgentContext> {
  const agentId = await agentIdentity(nodeFileLayer, config.stateDir);
  const runsOn = { computer: await computerIdentity(config.stateDir), process: processText() };
  const context = { ...(await readingContext(config, log)), agentId, runsOn };
  return { ...context, sites: machineSites(context) };
}

/** Creates nothing, not even a missing state directory. */
export async function readingContext(config: AgentConfig, log: Log): Promise<ReadingContext> {
  return {
    config,
    files: nodeFileLayer,
    families: await loadFamilies(config.familyModules),
    findHolders,
    now: () => new Date(),
    memberAdapter: configuredAdapters(config),
    log,
  };
}
