/** The default path of an agent's configuration. */
export const defaultConfigFile = '/etc/quorumshift/agent.json';
