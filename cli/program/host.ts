/** `quorumshift host`: the storage host of this machine. */
import type { Command } from 'commander';

import { logFormatOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/host.ts'));

export function addCommands(program: Command): void {
  program
    .command('host')
    .description("the storage host: keeps the durable state of this machine's replicas")
    .option('--config <file>', "the host's configuration", '/etc/quorumshift/host.json')
    .addHelpText('after', '\nExample:\n  quorumshift host --config host.json')
    .addOption(logFormatOption())
    .action(run(({ host }) => host));
}
