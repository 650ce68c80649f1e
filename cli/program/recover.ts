/** `quorumshift recover`: finishes on its machine what a migration left in transition. */
import { Option, type Command } from 'commander';

import { defaultConfigFile } from '../../core/agent-config-file.ts';
import { lossNames } from '../../core/migration/losses.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/recover.ts'));

export function addCommands(program: Command): void {
  program
    .command('recover')
    .description(
      'finish on this machine, without Temporal, what a migration left in transition; never finalizes',
    )
    .argument('<replica>', '<cluster>/<member>')
    .option('--config <file>', "the agent's configuration", defaultConfigFile)
    .option('--rollback', 'go back to the source')
    .option('--approve <digest>', 'approve the cutover on this proof')
    .addOption(
      new Option('--accept <loss...>', 'accept a loss that an earlier run offered').choices(
        lossNames,
      ),
    )
    .option('--standalone', 'the other voters of its group are healthy, and none is being moved')
    .option('--note <why>', 'with --standalone: how you know; for the journal')
    .option('--yes', 'carry it out; without it, only show what would be done')
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift recover kv/n1 --config agent.json')
    .action(run(({ recover }) => recover));
}
