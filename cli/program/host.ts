/** `quorumshift host`: the storage host of this machine. */
import type { Command } from 'commander';

import { logFormatOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/host.ts'));

export function addCommands(program: Command): void {
  program
    .command('host')
    .description("run the storage host, which stores the state of this machine's live replicas")
    .option(
      '--config <file>',
      'configuration file of the storage host',
      '/etc/quorumshift/host.json',
    )
    .option(
      '--init',
      'only prepare the state directory for processes that create replicas, and exit',
    )
    .addHelpText('after', '\nExample:\n  quorumshift host --config host.json')
    .addOption(logFormatOption())
    .action(run(({ host }) => host));
}
