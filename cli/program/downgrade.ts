/** `quorumshift downgrade`: prepares Temporal for the previous release. */
import type { Command } from 'commander';

import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addTemporalOptions } from './shared-options.ts';

const run = onDemand(() => import('../commands/downgrade.ts'));

export function addCommands(program: Command): void {
  addTemporalOptions(program.command('downgrade'))
    .description('hand the schedules back to the previous release, before you return to it')
    .addOption(outputOption())
    .addHelpText(
      'after',
      '\nEnd all runs and stop the control workers first. Their next start undoes this.\n\nExample:\n  quorumshift downgrade',
    )
    .action(run(({ downgrade }) => downgrade));
}
