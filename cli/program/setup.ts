/** `quorumshift setup`: prepares a machine for one role. */
import { Argument, type Command } from 'commander';

import { exitCodes } from '../../core/error-registry.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addTemporalOptions } from './shared-options.ts';

const run = onDemand(() => import('../commands/setup.ts'));

export function addCommands(program: Command): void {
  addTemporalOptions(program.command('setup'))
    .description(
      'write the configuration and systemd unit of a role, and check them; keeps existing settings',
    )
    .addArgument(
      new Argument('<role>', 'the process to set up').choices(['agent', 'host', 'control', 'api']),
    )
    .option(
      '--user <name>',
      'the user that runs it; for agent and host, the owner of the storage',
      'quorumshift',
    )
    .option('--first', 'control: also create the user, and the key that signs orders')
    .optionsGroup('For an agent or a storage host:')
    .option('--host <name>', "agent: the machine's name; by default its host name")
    .option(
      '--storage <directory...>',
      'agent, host: the directories below which replicas are stored',
    )
    .option('--from <path>', 'agent: install and merge what init has written for this machine')
    .option('--unit <name...>', 'agent: let it stop and start these units, by a polkit rule')
    .option('--signing', 'agent: require signed orders, with the keys in /etc/quorumshift/keys')
    .option('--no-signing', 'agent: obey anyone who can write to the Temporal namespace')
    .optionsGroup('Options:')
    .option('--listen <host:port>', 'where it serves metrics and health; api: where it serves all')
    .option('--postgres <url>', 'control, api: keep the store in this database; no password')
    .option('--postgres-password-file <file>', 'control, api: the file with its password')
    .option('--root <directory>', 'write below this directory instead of /, as for an image', '/')
    .addOption(outputOption())
    .addHelpText(
      'after',
      `\nThe TEMPORAL_* variables of this shell go into /etc/quorumshift/temporal.env.\nExit code ${exitCodes.needsOperator}: a check has failed.\n\nExamples:\n  quorumshift setup control --first --address temporal.example.com:7233\n  quorumshift setup api\n  quorumshift setup agent --user kv --storage /data --address temporal.example.com:7233`,
    )
    .action(run(({ setup }) => setup));
}
