/** `quorumshift doctor`: checks the prerequisites of a rollout, and suggests remedies. */
import { Option, type Command } from 'commander';

import { exitCodes } from '../../core/error-registry.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addControlStoreOptions, addTemporalOptions, keyDirOption } from './shared-options.ts';

const run = onDemand(() => import('../commands/doctor.ts'));

export function addCommands(program: Command): void {
  addControlStoreOptions(addTemporalOptions(program.command('doctor')))
    .description('check server, namespace, search attributes, workers, and agents; changes nothing')
    .option('--inventory <file>', 'check the agents of its machines')
    .addOption(
      new Option(
        '--stored',
        'check the stored inventory’s agents and clusters, and each schedule’s next run',
      ).conflicts('inventory'),
    )
    .option(
      '--policy <file>',
      'with an inventory, check that the machines have its target families',
    )
    .option(
      '--host <names>',
      'check the agents of these machines, such as m1,m2; by default, the agent of a running "dev"',
    )
    .addOption(keyDirOption('compare the machines’ keys with the trusted keys in this directory'))
    .addOption(outputOption())
    .addHelpText(
      'after',
      `\nExit code ${exitCodes.needsOperator}: something has to be repaired.\n\nExample:\n  quorumshift doctor --inventory inventory.yaml`,
    )
    .action(run(({ doctor }) => doctor));
}
