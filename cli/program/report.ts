/** `quorumshift report`: what a run that has ended did. */
import { Option, type Command } from 'commander';

import { outputFormats } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addApiOption, addControlStoreOptions } from './shared-options.ts';

const run = onDemand(() => import('../commands/report.ts'));

export function addCommands(program: Command): void {
  addControlStoreOptions(addApiOption(program.command('report')))
    .description('show the outcome, sizes, downtime and proof of each member of an ended run')
    .argument('<name>', 'a fleet, a cluster, or a replica as <cluster>/<member>')
    .option('--id <id>', 'the id of an earlier run; by default the newest, which must have ended')
    .option('--cluster', 'show the cluster of this name, although a fleet has it too')
    .addOption(
      new Option('-o, --output <format>', 'output format; CSV has a row for each member')
        .choices([...outputFormats, 'csv'])
        .default('text'),
    )
    .addHelpText('after', '\nExample:\n  quorumshift report prod -o csv')
    .action(run(({ report }) => report));
}
