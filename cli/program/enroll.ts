/** `quorumshift enroll`: adds a cluster to the fleet over SSH, or removes it. */
import { Argument, Option, type Command } from 'commander';

import { exitCodes } from '../../core/error-registry.ts';
import { configPath } from '../../core/installed-paths.ts';
import { programNames } from '../../core/raft/programs.ts';
import { requireLinux } from '../options/require-linux.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addTemporalOptions } from './shared-options.ts';
import { addSiteOptions, ofProgram, repeated } from './site-options.ts';

const run = onDemand(() => {
  requireLinux('enroll');
  return import('../commands/enroll.ts');
});

const help = `
Run it on the control machine. It stops no server. The credentials that the options name stay on
the servers, and your shell's token is never sent. Run it again to finish an interrupted run, add a
server, replace a token or upgrade the agents.
Exit code ${exitCodes.needsOperator}: the cluster is enrolled, but a server was not reached,
or "doctor" has found a problem.
Exit code ${exitCodes.partly}: it has stopped after some changes.

Examples:
  quorumshift enroll vault --ssh admin@vault-1 --cluster payments --token-file token
  quorumshift enroll --inventory kv.yaml --ssh admin@m1 --live
  quorumshift enroll --remove --ssh admin@vault-1 --cluster payments`;

export function addCommands(program: Command): void {
  const command = program
    .command('enroll')
    .description(
      'install permanent agents on a cluster’s servers over SSH, and add it to the stored inventory',
    )
    .addArgument(new Argument('[program]', 'the cluster’s program').choices(programNames))
    .option('--ssh <destination>', 'one server, as user@host', repeated)
    .option('--print-policy', 'only print the policy that the agents’ token needs')
    .option('--cluster <name>', 'name of the cluster; by default the program’s, or the only one')
    .option('--label <name=value>', 'a label of the cluster; repeatable', repeated)
    .option('-y, --yes', 'ask nothing')
    .option('--dry-run', 'show the plan, and change nothing')
    .optionsGroup('To replace or remove servers:')
    .option(
      '--replaces <machines>',
      'the cluster’s previous machines, with commas, if all were replaced and it has no identity',
      repeated,
    )
    .option('--remove', 'undo the enrollment; the records stay')
    .option('--departed', 'with --remove: only on this machine, whose server has left the cluster')
    .option(
      '--without <machine>',
      'with --remove: skip a machine that is gone; repeatable',
      repeated,
    )
    .optionsGroup('The agents:')
    .option('--agent-address <host:port>', 'address of Temporal, as the servers reach it')
    .option('--temporal-env <file>', 'the agents’ TEMPORAL_* variables; {host} is the machine')
    .option('--user <name>', 'user of the agents; by default the storage’s owner, if that suffices')
    .option('--listen <host:port>', 'where a new agent serves metrics and health');
  addTemporalOptions(addSiteOptions(command))
    .optionsGroup('For another Raft program:')
    .addOption(
      new Option(
        '--inventory <file>',
        'instead of a program: an inventory with the cluster',
      ).conflicts([...ofProgram]),
    )
    .option('--agent-config <file>', 'with --inventory: hooks and adapter; {host} is the machine')
    .option('--live', 'with --inventory: also install storage hosts, for live migrations')
    .optionsGroup('Options:')
    .addOption(
      new Option('--control-config <file>', 'configuration file of the control plane')
        .env('QUORUMSHIFT_CONTROL_CONFIG')
        .default(configPath('control')),
    )
    .addOption(outputOption())
    .addHelpText('after', help)
    .action(run(({ enroll }) => enroll));
}
