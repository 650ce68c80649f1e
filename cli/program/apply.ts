/** `quorumshift apply`: declares the inventory, the schedules and the freezes in one file. */
import type { Command } from 'commander';

import { exitCodes } from '../../core/error-registry.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addApiOption } from './shared-options.ts';

const run = onDemand(() => import('../commands/apply.ts'));

export function addCommands(program: Command): void {
  addApiOption(program.command('apply'))
    .description('make the inventory, the schedules and the freezes match a file, through the API')
    .argument('<file>', 'file in YAML or JSON, or - for standard input')
    .option('--dry-run', 'only show the differences, and what the changed schedules would do')
    .option('--prune', 'also delete what an earlier apply has declared, and this file does not')
    .option('--allow-empty', 'prune even if the file declares no schedule, or no cluster')
    .option('--no-wait', 'return before a new freeze is in effect, which may take 75 seconds')
    .addOption(outputOption())
    .addHelpText(
      'after',
      `\nExit code ${exitCodes.differences}: the dry run has found differences.\n\nExample:\n  quorumshift apply fleet.yaml --dry-run`,
    )
    .action(run(({ apply }) => apply));
}
