/** `quorumshift journal`: what was done to a replica of this machine, when, and for whom. */
import type { Command } from 'commander';

import { outputOption, stateDirOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/journal.ts'));

export function addCommands(program: Command): void {
  program
    .command('journal')
    .description('show what was done to a replica of this machine, when, and for whom')
    .argument('<replica>', '<cluster>/<member>')
    .addOption(stateDirOption())
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift journal kv/n1')
    .action(run(({ showJournal }) => showJournal));
}
