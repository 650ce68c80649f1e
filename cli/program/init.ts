/** `quorumshift init`: writes the files of a rollout for a Consul, Nomad or Vault cluster. */
import { Argument, Option, type Command } from 'commander';

import { programNames } from '../../core/raft/programs.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/init.ts'));

const help = `
It reads from one server, and assumes that the others have the same version and paths. The token
and TLS files must be at the same paths on every machine. In the options for the machines,
{member} stands for a server's name.

Examples:
  quorumshift init consul --token-file /etc/quorumshift/consul-token
  quorumshift init vault --url https://vault-1:8200 --token-file token --ca-file ca.pem`;

const familyOption = (flags: string, description: string) =>
  new Option(flags, description).choices(['boltdb', 'wal']);

export function addCommands(program: Command): void {
  program
    .command('init')
    .description(
      'write the inventory, a policy, and each agent’s configuration and hooks for a running cluster',
    )
    .addArgument(new Argument('<program>', 'the cluster’s program').choices(programNames))
    .option('--url <url>', 'API of one server; by default, the usual port of 127.0.0.1')
    .optionsGroup('Credentials:')
    .option('--token-file <file>', 'file with the ACL token')
    .option('--ca-file <file>', 'CA certificates of the servers')
    .option('--cert-file <file>', 'client certificate')
    .option('--key-file <file>', 'key of the client certificate')
    .option('--server-name <name>', 'name in the servers’ certificates, if not the URL’s host')
    .optionsGroup('Options:')
    .option('--dir <dir>', 'new directory for the files; by default, <cluster>-rollout')
    .option('--cluster <name>', 'name of the cluster in Quorumshift; by default, the program’s')
    .addOption(
      familyOption('--from <family>', 'the servers’ log store now; by default, it is detected'),
    )
    .addOption(
      familyOption('--to <family>', 'by default wal, if the version has it; the same one compacts'),
    )
    .optionsGroup('On the machines:')
    .option('--raft-dir <dir>', 'on the machines: directory of raft.db or wal/')
    .option('--server-config <path>', 'on the machines: Vault’s file, or the others’ directory')
    .option('--unit <name>', 'on the machines: systemd unit; by default, the program’s name')
    .option('--agent-dir <dir>', 'on the machines: directory of the hooks', '/etc/quorumshift')
    .option('--agent-state-dir <dir>', 'on the machines: state directory of the agent')
    .option('--member-url <member=url...>', 'on the machines: API of a server, if it differs')
    .option('--signing', 'on the machines: require signed orders; by default, it asks')
    .option('--no-signing', 'on the machines: obey anyone who can write to the Temporal namespace')
    .optionsGroup('Options:')
    .addOption(outputOption())
    .addHelpText('after', help)
    .action(run(({ init }) => init));
}
