/** The options with which `migrate` and `enroll` reach the servers, and correct what they find. */
import type { Command } from 'commander';

export const repeated = (value: string, earlier: string[] = []): string[] => [...earlier, value];

/** Those that have a meaning only for Consul, Nomad and Vault. */
export const ofProgram: readonly string[] =
  'tokenFile caFile certFile keyFile url serverName raftDir serverConfig'.split(' ');

export function addSiteOptions(command: Command): Command {
  return command
    .optionsGroup('Credentials:')
    .option('--sudo-password-file <file>', 'file with the password of sudo, instead of a prompt')
    .option('--token-file <file>', 'file with the ACL token')
    .option('--ca-file <file>', 'CA certificates of the servers')
    .option('--cert-file <file>', 'client certificate')
    .option('--key-file <file>', 'key of the client certificate')
    .optionsGroup('If the servers differ from what is found:')
    .option('--remote-dir <dir>', 'directory for the agent on the servers, instead of /opt')
    .option('--url <url>', 'override: API of the server, as seen from its machine', repeated)
    .option('--server-name <name>', 'override: name in the server’s certificate', repeated)
    .option('--unit <name>', 'override: systemd unit', repeated)
    .option('--raft-dir <dir>', 'override: directory of raft.db or wal/', repeated)
    .option('--server-config <path>', 'override: configuration file or directory', repeated)
    .optionsGroup('Options:');
}
