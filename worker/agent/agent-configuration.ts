/** Reads the agent's configuration file. */
import { defaultConfigFile } from '../../core/agent-config-file.ts';
import { agentConfigSchema, type AgentConfig } from '../../schemas/agent-config.ts';
import { readConfiguration } from '../../schemas/parsing/configuration-file.ts';

export { defaultConfigFile };

/** @throws `config.invalid` saying which field is wrong and how */
export function readAgentConfig(file = defaultConfigFile): Promise<AgentConfig> {
  return readConfiguration(file, agentConfigSchema);
}
